// Package deploy holds what is laid down on a host and in Kubernetes, in the binary
// itself: the same files as in this directory.
//
// These choices may look like mistakes:
//
//   - The agent is a user with a polkit rule, and not root without capabilities. systemd checks only the user ID, so such a
//     root could start any command. With K3s the agent is root, because only root may write K3s's settings.
//   - The agent's user is not in the group systemd-journal, although a bug report from all hosts then lacks its logs. That
//     group reads the logs of all programs.
//   - All services but the CA run as one user. Each further user would need a copy of the host's key.
//   - No package script stops or restarts suffrage-member, and a purge deletes no data. It is the host's etcd, and perhaps the
//     only copy.
//   - Links to runbooks are files on the host, because they have to open when the network is down.
//   - Prometheus adds the label fleet, and the hosts do not. So a fleet that does not answer has it too.
//   - No alert uses etcd_debugging_server_alarms. etcd forgets it at a restart, and counts an alarm twice that two writes
//     raise.
package deploy

import "embed"

// Systemd has the units, their drop-ins and polkit's rules, below "systemd".
//
//go:embed systemd
var Systemd embed.FS

//go:embed kubernetes kubernetes-k3s
var manifests embed.FS

// SystemdFile returns the text of a file in Systemd. The name has to be a constant of the caller.
func SystemdFile(name string) string {
	b, err := Systemd.ReadFile("systemd/" + name)
	if err != nil {
		panic("deploy: " + err.Error())
	}
	return string(b)
}
