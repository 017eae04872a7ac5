package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/host/manifest"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// checkSourceAddress checks that connections to the other hosts leave from this host's mesh address. etcd's
// peers refuse an address that the certificate does not name. Suffrage's member binds to an IPv4 address by
// itself, but not to an IPv6 one, and K3s's etcd to neither. Loopback is fine, because every certificate names
// it for hosts on one machine.
func (h Host) checkSourceAddress() Check {
	const name = "address"
	if c, is := h.unknownIfUnlisted(name); is {
		return c
	}
	for _, to := range h.Others {
		from, err := h.Source(to)
		switch {
		case err != nil:
			return unknown(name, err)
		case from == h.Entry.Address || from.IsLoopback() || h.K3s == nil && h.Entry.Address.Is4():
			continue
		}
		return wrong(name, "connections to "+to.String()+" leave from "+from.String()+", and not from the mesh address "+h.Entry.Address.String()+
			": the peers of etcd would refuse them", "make "+h.Entry.Address.String()+" the source of that route (ip route change … src), or the first address of its interface")
	}
	return ok(name, "etcd's connections to the other hosts leave from "+h.Entry.Address.String())
}

// Source is the address from which this host would connect to another. It sends nothing.
func Source(to netip.Addr) (netip.Addr, error) {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 2380)))
	if err != nil {
		return netip.Addr{}, err
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

// InstalledK3s reads the settings of K3s's server and of its agent, as far as they are installed. The one that runs
// comes first. It also finds a K3s that uses Suffrage's etcd or an external one.
func (h Host) InstalledK3s(ctx context.Context) (all []k3sconfig.Settings, err error) {
	server, agent, dir := distro.K3s.ServerUnit, distro.K3s.Paths.AgentUnit, distro.K3s.Paths.ConfigDir
	if h.K3s != nil {
		server, agent, dir = h.ServerUnitName(), h.K3s.AgentUnit, h.K3s.ConfigDir
	}
	for _, name := range []string{server, agent} {
		if !host.SystemdUnit.MatchString(name) {
			continue
		}
		u, err := h.ReadK3sUnit(ctx, host.Systemd{Name: name, Data: h.Data})
		if err != nil {
			return nil, err
		}
		if len(u.Program) == 0 {
			continue
		}
		s, err := u.Settings(dir)
		if errors.Is(err, fs.ErrPermission) { // K3s's installer lets only root read the variables
			u.EnvironmentFiles = []string{}
			s, err = u.Settings(dir)
		}
		if s.Last("config").Value == filepath.Join(h.Data, agentFile) && len(all) > 0 { // each start copies the server's settings there
			maps.Copy(s, all[0])
		}
		switch {
		case err != nil:
			return nil, err
		case u.Running:
			all = slices.Insert(all, 0, s)
		default:
			all = append(all, s)
		}
	}
	return all, nil
}

// NodeIPWarning warns about a K3s that could take the virtual IP for its own address, or returns "". Without node-ip,
// K3s takes the first address of the default route's interface at each start. With flannel-iface it does not start
// while that interface has two IPv4 addresses (K3s: pkg/util/net.go).
//
// It is no Check, because a fleet without node-ip works until K3s starts at a bad moment. See requireNodeIP.
func (h Host) NodeIPWarning(ctx context.Context) string {
	if !h.Address {
		return ""
	}
	all, err := h.InstalledK3s(ctx)
	if err != nil || len(all) == 0 || all[0].Last("node-ip").Value != "" || all[0].UsesVPN() {
		return ""
	}
	dir := distro.K3s.Paths.ConfigDir
	if h.K3s != nil {
		dir = h.K3s.ConfigDir
	}
	return "address: K3s on " + h.Entry.Name + " has no node-ip, so at a start it may take the virtual IP for its own address. Set node-ip in " +
		strings.TrimSuffix(dir, ".d") + " to the InternalIP of its Node, or to both with dual-stack. K3s need not restart"
}

// nodeIPHelp names the node-ip that puts the mesh address first. A dual-stack K3s does not start without its address
// of the other family, so that stays. It names the place that has node-ip now, because K3s would add a value in another
// place to it, and then not start.
func (h Host) nodeIPHelp(s k3sconfig.Settings) string {
	all := []string{h.Entry.Address.String()}
	for _, v := range s["node-ip"] {
		for word := range strings.SplitSeq(v.Value, ",") {
			if a, err := netip.ParseAddr(strings.TrimSpace(word)); err == nil && a.Is4() != h.Entry.Address.Is4() {
				all = append(all, a.String())
			}
		}
	}
	want, first, last := strings.Join(all, ","), s["node-ip"][0], s.Last("node-ip")
	switch {
	case last.From == k3sconfig.CommandLine:
		unit, then := h.ServerUnitName(), advice.Sudo("systemctl daemon-reload").String()
		if h.findTwinPair().Twin == unit { // Prepare copies the flags from the agent's unit
			unit, then = h.K3s.AgentUnit, prepareCommand.String()
		}
		return fmt.Sprintf("set --node-ip %s in %s, and in no file of K3s's, then run: %s", want, unit, then)
	case first.From != last.From || first.Alias != "":
		return fmt.Sprintf("set node-ip to %s in %s, and nowhere else", want, h.StripRoot(last.From))
	}
	return "node-ip: " + want + " in " + h.StripRoot(first.From) // the role in deploy/ansible reads this form
}

// requireNodeIP refuses to set up the virtual IP beside a K3s without node-ip. A host on which it is
// set up already only gets the warning.
func (h Host) requireNodeIP(ctx context.Context, files []manifest.Action) error {
	begins := slices.ContainsFunc(files, func(a manifest.Action) bool {
		return a.Was == nil && (a.Path == addressRules || a.Path == filepath.Join(dropInDir, addressUnit+".d", "suffrage.conf"))
	})
	if !begins {
		return nil
	}
	if why := h.NodeIPWarning(ctx); why != "" {
		return errors.New("nothing was changed: " + why)
	}
	return nil
}
