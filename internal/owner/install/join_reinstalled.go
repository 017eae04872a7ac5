package install

import (
	"crypto"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
)

// signWithEtcdKey returns the proof that this host is the K3s server at its address, or nil if it runs no etcd.
func (j *joiner) signWithEtcdKey(h identity.RosterHost) ([]byte, error) {
	if j.K3s == nil || !j.K3s.RunsEtcd {
		return nil, nil
	}

	ca, _, _ := j.K3s.Dirs.EtcdTLS()
	file := filepath.Join(j.Finder.Root, filepath.Dir(ca), "server-client")
	pair, err := tls.LoadX509KeyPair(file+".crt", file+".key")
	if err != nil {
		return nil, fmt.Errorf("read the key of K3s's etcd: %w", err)
	}
	key, canSign := pair.PrivateKey.(crypto.Signer)
	if !canSign {
		return nil, fmt.Errorf("%s.key cannot sign", file)
	}
	return admission.SignProof(key, h)
}

// explainJoinRefusal is explainRefusal with the steps for a reinstalled K3s server. proofErr is why it has sent no proof.
func (j *joiner) explainJoinRefusal(err error, n admission.Newcomer, proofErr error) error {
	r, refused := errors.AsType[*admission.Refused](err)
	isTaken := refused && r.Reason == admission.Taken
	switch {
	case refused && r.Reason == admission.NewKey:
		admit := advice.Sudo("suffrage host admit %s --fingerprint %s", n.Host.Name, n.Host.Fingerprint)
		return advice.Errorf("%s is not let in yet: %s\n  → Confirm this host's key %s\n  → Then run the same command again",
			n.Host.Name, r.Text, admit.On("another voter"))
	case isTaken && proofErr != nil:
		return fmt.Errorf("%s is not let in: the fleet lists its name or address, and it cannot prove that it is that server: %w",
			n.Host.Name, proofErr)
	}
	return j.explainRefusal(err, n.Authority)
}

// describeOldCredentials returns a paragraph if an earlier host of this name is not shut out yet, or "".
func (j *joiner) describeOldCredentials() string {
	if !slices.Contains(j.list.Exposed(), j.Settings.Host) {
		return ""
	}
	return view.Wrap(fmt.Sprintf("The old %s can use its credentials until you replace the CA.", j.Settings.Host), "") +
		fmt.Sprintf("\nRun %s\n", advice.Sudo("suffrage authority replace").On("a voter"))
}
