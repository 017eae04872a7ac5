package life

import (
	"cmp"
	"strings"
)

// K3s's encryption of Secrets. Its keys are in the datastore, and each server has a copy.

const (
	createSecret = "kubectl create secret generic life --from-literal key=value"
	readSecret   = "kubectl get secret life -o jsonpath={.data.key}"
)

// encryptSecrets turns the encryption on, unless it is on already, and rotates its key.
func (l *life) encryptSecrets(a args) {
	first := a.hosts[0]
	servers := append([]*host{first}, l.otherVoters(first)...)
	if !l.encryptsSecrets {
		l.typeK3s(first, createSecret)
		l.typeK3s(first, "k3s secrets-encrypt enable")
		l.encryptsSecrets = true
		for _, h := range servers {
			l.writeK3sConfig(h, true)
		}
		l.restartK3sServers(servers...)
	}

	l.typeK3s(first, "k3s secrets-encrypt rotate-keys")
	if err := within(patience, func() error { return first.checkEncryption("reencrypt_finished") }); err != nil {
		l.giveUp(k3sWorks, "%v", err)
	}
	l.restartK3sServers(servers...)
	l.need(l.do(first, "sudo suffrage snapshot backup"))
}

// checkSecrets checks that each server has the present key, and can read a Secret.
func (l *life) checkSecrets() {
	if !l.encryptsSecrets {
		return
	}
	for _, h := range l.withRole("voter") {
		err := within(patience, func() error {
			value, err := h.sh(readSecret)
			return cmp.Or(err, failIf(value == "", "%s reads an empty Secret", h.Name()), h.checkEncryption("Enabled", "All hashes match"))
		})
		if err != nil {
			l.violate(k3sWorks, "%v", err)
		}
	}
}

// checkEncryption fails unless K3s's report on a server has all these words.
func (h *host) checkEncryption(want ...string) error {
	said, err := h.sh("HOME=/root /usr/local/bin/k3s secrets-encrypt status")
	for _, words := range want {
		err = cmp.Or(err, failIf(!strings.Contains(said, words), "k3s secrets-encrypt status on %s lacks %q: %s", h.Name(), words, oneLine(said)))
	}
	return err
}
