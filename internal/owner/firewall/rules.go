// Package firewall says who must reach which ports of a host, and writes that for nftables, ufw and firewalld.
// The rules name only the fleet's ports, so they cannot lock the owner out of ssh.
package firewall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/hostcheck"
)

// Rule says who may reach one port of this host.
type Rule struct {
	Port uint16 `json:"port"`
	// Protocol is "tcp" or "udp".
	Protocol string `json:"protocol"`
	// Purpose is the service that listens there, or the setting that opens the port.
	Purpose string `json:"purpose"`
	// From are the networks that may connect. A single address has the prefix /32 or /128.
	From []netip.Prefix `json:"from"`
	// DropOthers is false for a port that pods or other programs need too, and for etcd's ports while K3s's servers are
	// unknown. Your own rules then decide about the others.
	DropOthers bool `json:"drop_others"`

	// incomplete is set if From may lack a K3s server. The script for ufw then deletes no earlier allow rule.
	incomplete bool
}

// Guests are addresses or networks that are not on the host list.
type Guests struct {
	// Hosts reach all ports, because they are about to join.
	Hosts []string
	// Clients reach only the ports that serve other programs and people.
	Clients []string
}

// These ports have no setting.
const k3sEtcdClientPort, k3sEtcdPeerPort, mdnsPort = 2379, 2380, 5353

// Read returns the rules of the host with this settings file, sorted by port. A standby gets the rules of a voter,
// because a vote and the CA can come to it at any time.
func Read(ctx context.Context, path string, guests Guests, progress fleet.Progress) ([]Rule, error) {
	s, _, roster, err := settings.LoadHost(path)
	if err != nil {
		return nil, err
	}
	stop := progress.IfSlow("Waiting for the list of servers")
	servers, serversErr := findServers(ctx, s)
	stop()
	if serversErr != nil {
		progress.Printf("Warning: %s cannot list K3s's servers: %v. So these rules close etcd's ports for nobody, "+
			"and may not open them to a server that has not joined. Print them again when K3s answers.", s.Host, serversErr)
	}
	guests.Hosts = slices.Concat(guests.Hosts, servers)
	return listRules(s, roster, guests, serversErr == nil, func() (uint16, error) { return hostcheck.APIServerPort(ctx, s, roster) })
}

func listRules(s settings.Settings, roster *identity.Roster, guests Guests, knowsServers bool,
	findAPIPort func() (uint16, error)) ([]Rule, error) {
	hosts, clients, err := listSources(roster, guests)
	if err != nil {
		return nil, config.Invalid(err)
	}
	var rules []Rule
	restrict := func(port uint16, purpose string, from []netip.Prefix) {
		rules = append(rules, Rule{Port: port, Protocol: "tcp", Purpose: purpose, From: from, DropOthers: true})
	}
	self, _ := roster.ByName(s.Host)
	restrict(self.Port, "agent", hosts)
	switch list, err := s.HostList().LoadList(); {
	case errors.Is(err, fs.ErrNotExist): // a fleet that was set up by hand runs no CA
	case err != nil:
		return nil, err
	case list.Authority.IsValid():
		restrict(list.Authority.Port(), "certificate authority", hosts)
	}
	exposed := s.ExposedPorts()
	for _, key := range slices.Sorted(maps.Keys(exposed)) {
		switch key {
		case "agent.listen":
			restrict(exposed[key], "agent", hosts)
		case "member.listen_peer":
			restrict(exposed[key], "etcd peers", hosts)
		case "member.listen_client":
			restrict(exposed[key], "etcd clients", clients)
		default:
			restrict(exposed[key], key, clients)
		}
	}
	if s.Distro().Embedded {
		restrict(k3sEtcdClientPort, "etcd clients", clients)
		restrict(k3sEtcdPeerPort, "etcd peers", hosts)
	}
	if s.Distro().Embedded || s.Endpoint.Kubernetes != "" {
		port, err := findAPIPort()
		if err != nil {
			return nil, fmt.Errorf("the port of K3s's API server on %s is unknown: %w", s.Host, err)
		}
		rules = append(rules, Rule{Port: port, Protocol: "tcp", Purpose: "Kubernetes API", From: clients})
	}
	if s.Authority.Announce {
		rules = append(rules, Rule{Port: mdnsPort, Protocol: "udp", Purpose: "authority.announce", From: hosts})
	}
	for i, r := range rules {
		if !knowsServers && (r.Port == k3sEtcdClientPort || r.Port == k3sEtcdPeerPort) {
			rules[i].DropOthers = false
		}
		rules[i].incomplete = !knowsServers
	}
	slices.SortStableFunc(rules, func(a, b Rule) int { return cmp.Compare(a.Port, b.Port) })
	return slices.CompactFunc(rules, func(a, b Rule) bool { return a.Port == b.Port && a.Protocol == b.Protocol }), nil
}

// listSources returns who may reach all ports, and who may reach those for clients. Every host is also a client.
func listSources(roster *identity.Roster, guests Guests) (hosts, clients []netip.Prefix, err error) {
	var texts []string
	for _, h := range roster.Hosts() {
		texts = append(texts, h.Address.String())
	}
	if hosts, err = parseNetworks(slices.Concat(texts, guests.Hosts)); err != nil {
		return nil, nil, err
	}
	clients, err = parseNetworks(slices.Concat(texts, guests.Hosts, guests.Clients))
	return hosts, clients, err
}

// parseNetworks reads addresses and networks, and sorts them. It leaves out those that another one contains, so the
// rules stay the same when a host joins from an allowed network.
func parseNetworks(texts []string) (distinct []netip.Prefix, err error) {
	var all []netip.Prefix
	for _, text := range texts {
		network, _ := netip.ParsePrefix(text)
		if address, err := netip.ParseAddr(text); err == nil {
			network = netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen())
		}
		if !network.IsValid() || network.Addr().Is4In6() {
			return nil, fmt.Errorf("%.60q is no IP address or network: write it like 192.168.50.14 or 192.168.50.0/24", text)
		}
		if network.Bits() == 0 { // ufw takes such a rule and the one that drops all others for the same
			return nil, fmt.Errorf("%s would open the ports to everybody: name a smaller network", network)
		}
		all = append(all, network.Masked())
	}
	slices.SortFunc(all, func(a, b netip.Prefix) int { return cmp.Or(a.Addr().Compare(b.Addr()), a.Bits()-b.Bits()) })
	for _, network := range all {
		if len(distinct) == 0 || !distinct[len(distinct)-1].Overlaps(network) {
			distinct = append(distinct, network)
		}
	}
	return distinct, nil
}
