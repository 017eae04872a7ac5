package hostcheck

import (
	"context"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
)

// APIServerPort finds the port of the fleet's API servers. An error means that K3s's settings could not be read. The
// port is then the kubeconfig's or the default.
func APIServerPort(ctx context.Context, s settings.Settings, roster *identity.Roster) (uint16, error) {
	k3s, err := machine.NewStandby(s, roster).InstalledK3s(ctx)
	server := ""
	if config, err := s.Kubernetes.Server(); err == nil { // many hosts have no kubeconfig
		server = config.Host
	}
	return choosePort(k3s, server, roster), err
}

// choosePort prefers K3s's own setting. A K3s agent lacks it, and knows only the URL of a server. That URL, or the
// kubeconfig's, counts if it names a host of the fleet. A load balancer may have another port.
func choosePort(k3s []k3sconfig.Settings, kubeconfigServer string, roster *identity.Roster) uint16 {
	var ports, servers []string
	for _, s := range k3s {
		ports, servers = append(ports, s.Port()), append(servers, s.Last("server").Value)
	}
	for _, server := range append(servers, kubeconfigServer) {
		if u, err := url.Parse(server); err == nil && isFleetHost(roster, u.Hostname()) {
			ports = append(ports, u.Port())
		}
	}
	for _, text := range ports {
		if port, err := strconv.ParseUint(text, 10, 16); err == nil && port != 0 {
			return uint16(port)
		}
	}
	return distro.APIServerPort
}

// isFleetHost reports whether a name or an address belongs to a host. A loopback address may be a local forwarder.
func isFleetHost(roster *identity.Roster, name string) bool {
	if a, err := netip.ParseAddr(name); err == nil {
		_, listed := roster.ByAddress(a)
		return listed && !a.IsLoopback()
	}
	_, listed := roster.ByName(strings.ToLower(name))
	return listed
}
