package host

import (
	"fmt"
	"strings"
)

const (
	hostnameFile = "/proc/sys/kernel/hostname"
	// nodeIDFile has the suffix for with-node-id. K3s makes it at its first start.
	nodeIDFile = "/etc/rancher/node/id"
)

// NodeName returns the name that K3s gives its Node with these settings: node-name or else the whole
// hostname, in lower case, and with with-node-id a suffix (GetHostnameAndIPs in pkg/util, and get in
// pkg/agent/config).
func (u K3sUnit) NodeName(s Settings) (string, error) {
	name := s.Last("node-name").Value
	if name == "" {
		hostname, err := readSmallFile(u.underRoot(hostnameFile))
		if err != nil {
			return "", fmt.Errorf("host: read the hostname: %w", err)
		}
		name = strings.TrimSpace(string(hostname))
	}
	name = strings.ToLower(name)
	withID, err := s.On("with-node-id")
	if err != nil || !withID {
		return name, err
	}
	id, err := readSmallFile(u.underRoot(nodeIDFile))
	if err != nil {
		return "", fmt.Errorf("host: with-node-id is set, and the ID of the Node is unknown until K3s has started once: %w", err)
	}
	return name + "-" + strings.TrimSpace(string(id)), nil
}
