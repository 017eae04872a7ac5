package life

import (
	"fmt"
	"regexp"
	"strings"
)

// The owner's settings for K3s.

// defaultSnapshotCount is K3s's value of the argument for etcd that stands for any cluster-wide setting.
const defaultSnapshotCount = 10000

// writeK3sConfig writes the owner's settings. K3s's agent refuses those of a server unless Suffrage filters them.
func (l *life) writeK3sConfig(h *host, forServer bool) {
	text := when(!h.inDocker, "node-ip: "+h.Address()+"\n") // a Compose file has it as a flag
	text += when(h.tokenInConfig && h.k3sToken != "", "token: "+h.k3sToken+"\n")
	if forServer {
		count := when(h.snapshotCount > defaultSnapshotCount, fmt.Sprint(", snapshot-count=", h.snapshotCount))
		text += "etcd-arg: [quota-backend-bytes=33554432" + count + "]\n"
		text += when(l.encryptsSecrets, "secrets-encryption: true\n")
		if l.setup.has(custom) {
			text += customSettings
			l.put(h, auditPolicyFile, auditPolicy, 0o644)
		}
		// The packaged pods other than CoreDNS need images from the internet, and the stand-in has no kubelet.
		text += when(l.lab.RealK3s, "disable: [servicelb, traefik, local-storage, metrics-server]\n")
		text += when(!l.lab.RealK3s, "disable-agent: true\n")
	}
	if string(h.read(k3sConfig)) != text {
		l.put(h, k3sConfig, text, 0o644)
	}
}

func (h *host) serverToken() string { return strings.TrimSpace(string(h.read(k3sServerDir + "token"))) }

// tokenFrom returns the token that the owner gives a host that joins a server. nil is for the first server.
func (l *life) tokenFrom(server *host) string {
	switch {
	case !l.setup.quickStart:
		return l.k3sPassword
	case server == nil:
		return ""
	}
	return server.serverToken()
}

// setK3sToken changes the token where the owner has set it. A host without one gets it in config.yaml.
func (l *life) setK3sToken(h *host, token string) {
	h.k3sToken, h.image = token, "" // the image has the old one
	if h.tokenInConfig {
		l.transcribe("%s: the owner sets the token in %s", h.Name(), k3sConfig)
		l.writeK3sConfig(h, true)
		return
	}
	l.setK3sVariable(h, "K3S_TOKEN", token)
}

// setK3sVariable edits the file that K3s's installer has written.
func (l *life) setK3sVariable(h *host, name, value string) {
	file := "/etc/systemd/system/" + h.k3sUnit + ".service.env"
	l.transcribe("%s: the owner sets %s=%s in %s", h.Name(), name, value, file)
	others := regexp.MustCompile(`(?m)^`+name+`=.*\n`).ReplaceAll(h.read(file), nil)
	l.put(h, file, fmt.Sprintf("%s%s='%s'\n", others, name, value), 0o600)
}
