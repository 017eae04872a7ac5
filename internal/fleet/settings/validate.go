package settings

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
	"suffrage/membership/host"
)

// Validate gives every problem with its key.
func (s Settings) Validate() error {
	var errs []error
	if s.Host == "" {
		errs = append(errs, config.Problem{Key: "host", Found: "nothing", Allowed: "this host's name in the host list"})
	}
	for _, p := range []struct{ key, path string }{{"dir", s.Dir}, {"data", s.Data}} {
		if !filepath.IsAbs(p.path) {
			errs = append(errs, config.Problem{Key: p.key, Found: strconv.Quote(p.path), Allowed: "an absolute path"})
		}
	}
	errs = append(errs, s.validateFlavour())
	return errors.Join(append(errs,
		config.Under("agent", s.Agent.Validate()),
		config.Under("snapshots", s.Snapshots.Validate()),
		config.Under("endpoint", s.Endpoint.Validate()),
		config.Under("address", s.Address.Validate()),
		config.Under("kubernetes", s.Kubernetes.Validate()),
		config.Under("maintenance", s.Maintenance.validate(s.Distro())),
		config.Under("log", s.Log.Validate()),
		config.Under("controller", s.Controller.validate(s.Agent.Period, s.Member.ElectionTimeout)))...)
}

// minHeadroom is the smallest gap between the memory limits for stepping down and up.
const minHeadroom = 256 << 20

// validate checks the timing inequalities, each message naming both settings.
func (c Controller) validate(period, election fitness.Duration) error {
	var errs config.Problems
	if !slices.Contains(membership.Modes, c.Mode) {
		errs.Add("mode", strconv.Quote(c.Mode), strings.Join(membership.Modes, ", "))
	}
	if !membership.KeepsTarget(c.Target) {
		errs.Add("target", strconv.Itoa(c.Target), membership.Targets+": an even number of voters tolerates no more failures than one fewer")
	}
	if c.Maximum <= c.Target {
		errs.Add("maximum", strconv.Itoa(c.Maximum), fmt.Sprintf("more than controller.target (%d), since a swap passes through target+1", c.Target))
	}
	if c.Maximum > fitness.MaxVoters {
		errs.Add("maximum", strconv.Itoa(c.Maximum), fmt.Sprintf("at most %d", fitness.MaxVoters))
	}
	if r := c.Round; r < period || r > 20*period || r.Std() < 50*time.Millisecond {
		errs.Add("round", r.String(), fmt.Sprintf("between agent.period (%s) and 20 of them, at least 50ms", period))
	}
	if c.HostTimeout.Std() < 100*time.Millisecond || c.HostTimeout.Std() > time.Minute {
		errs.Add("host_timeout", c.HostTimeout.String(), "100ms to 1m")
	}
	if c.SessionTTL <= 0 {
		errs.Add("session_ttl", c.SessionTTL.String(), "more than 0")
	}
	if c.StallTime <= 0 {
		errs.Add("stall_time", c.StallTime.String(), "more than 0; K3s uses 5m")
	}
	if h := c.RegradeHeadroom; h != 0 && h < minHeadroom {
		errs.Add("regrade_headroom", strconv.FormatInt(h, 10), fmt.Sprintf("0 for no regrades, or at least %d bytes. A server steps up only with this much more free memory than the limit at which it steps down", minHeadroom))
	}
	if c.LeaseStore != LeaseInEtcd && c.LeaseStore != LeaseInKubernetes {
		errs.Add("lease_store", strconv.Quote(c.LeaseStore), LeaseInEtcd+" or "+LeaseInKubernetes)
	}
	c.Lease.ElectionTimeout = election
	errs = append(errs, config.Under("lease", c.Lease.Validate()), config.Under("page", c.Page.Validate()))
	errs = append(errs, config.Under("page.tailscale", c.Page.Tailscale.Validate()))
	l := c.Limits
	for _, d := range []struct {
		key string
		d   fitness.Duration
	}{{"limits.election_timeout", l.ElectionTimeout}, {"limits.wal_fsync", l.WALFsync}, {"limits.backend_commit", l.BackendCommit}} {
		if d.d.Std() < time.Millisecond || d.d.Std() > time.Minute {
			errs.Add(d.key, d.d.String(), "1ms to 1m")
		}
	}
	if l.StorageQuota < 0 {
		errs.Add("limits.storage_quota", strconv.FormatInt(l.StorageQuota, 10), "0 or more, in bytes")
	}
	if l.MemoryUsedMax <= 0 || l.MemoryUsedMax > 1 {
		errs.Add("limits.memory_used_max", strconv.FormatFloat(l.MemoryUsedMax, 'g', -1, 64), "a share above 0, up to 1")
	}
	return errors.Join(errs...)
}

func (s Settings) validateFlavour() error {
	if _, known := distro.Lookup(s.Flavour); !known {
		return config.Problem{Key: "flavour", Found: strconv.Quote(s.Flavour), Allowed: "etcd (members of Suffrage), k3s or external (an etcd that somebody else runs)"}
	}
	if !s.Distro().MovesVotes && s.Controller.Mode == membership.Active {
		return config.Problem{Key: "controller.mode", Found: s.Controller.Mode, Allowed: membership.DryRun + " or " + membership.LeadOnly + " with flavour " + s.Flavour + ": " + distro.NoVotes}
	}
	if !s.Distro().Embedded {
		if h := s.Controller.RegradeHeadroom; h != 0 {
			return config.Problem{Key: "controller.regrade_headroom", Found: strconv.FormatInt(h, 10), Allowed: "0 with flavour " + s.Flavour + ", whose members are etcd alone"}
		}
		return nil
	}
	var errs config.Problems
	for _, p := range []struct{ key, path string }{{"data_dir", s.K3s.DataDir}, {"config_dir", s.K3s.ConfigDir}} {
		if !filepath.IsAbs(p.path) {
			errs.Add("k3s."+p.key, strconv.Quote(p.path), "an absolute path")
		}
	}
	if u := s.K3s.AgentUnit; u != "" && !filepath.IsAbs(u) && !host.SystemdUnit.MatchString(u) {
		errs.Add("k3s.agent_unit", strconv.Quote(u), "the name of a service of systemd, such as k3s-agent.service")
	}
	if s.Controller.LeaseStore != LeaseInKubernetes {
		errs.Add("controller.lease_store", s.Controller.LeaseStore, LeaseInKubernetes+" with flavour "+s.Flavour+", whose removals are asked for on Nodes")
	}
	if s.Endpoint.Listen != "" {
		errs.Add("endpoint.listen", s.Endpoint.Listen, "none with flavour "+s.Flavour+", whose servers use the etcd within them")
	}
	if p := s.Endpoint.ClientPort; p != 0 {
		errs.Add("endpoint.client_port", strconv.Itoa(p), "0 with flavour "+s.Flavour+", whose hosts lose their access to etcd with their vote")
	}
	return errors.Join(errs...)
}

// Validate gives a config.Problem per key.
func (c Page) Validate() error {
	if c.Listen == "" {
		return nil
	}
	a, err := netip.ParseAddrPort(c.Listen)
	if err != nil || a.Addr().IsUnspecified() {
		return config.Problem{Key: "listen", Found: strconv.Quote(c.Listen),
			Allowed: "one IP address of this host and a port, such as 127.0.0.1:7403, or nothing for no page"}
	}
	return nil
}

// Warnings lists settings that are accepted but do not have the expected effect.
func (s Settings) Warnings() (out []string) {
	if unnamed := s.EndpointWarning(); unnamed != "" {
		out = append(out, unnamed)
	}
	if used := s.stallTime(); used != s.Controller.StallTime {
		out = append(out, fmt.Sprintf("controller.stall_time: %s is too short for a learner to catch up, so %s is used: 5s and five times member.election_timeout", s.Controller.StallTime, used))
	}
	if used := s.SessionTTL(); used != s.Controller.SessionTTL {
		out = append(out, fmt.Sprintf("controller.session_ttl: %s is too short if a voter hangs, so %s is used, which follows from etcd.timeout and member.election_timeout", s.Controller.SessionTTL, used))
	}
	return out
}

// EndpointWarning returns a warning if this host's certificate lacks the datastore endpoint's address.
func (s Settings) EndpointWarning() string {
	file := filepath.Join(s.Dir, "host.crt")
	cert, err := identity.LoadCertificate(file)
	at, _, bad := net.SplitHostPort(s.Endpoint.Listen)
	if err != nil || bad != nil || s.Etcd.Cert == "" || cert.VerifyHostname(at) == nil {
		return ""
	}
	next := "listen on 127.0.0.1"
	if at == "::1" {
		next += fmt.Sprintf(", or issue the certificate again, which then names it: %s", advice.Run("suffrage identity request"))
	}
	return fmt.Sprintf("endpoint.listen: %s does not name %s, so clients of the endpoint refuse it: %s", file, at, next)
}

// CheckRosterEntry checks this host's name and key against the roster. Other hosts reject a mismatch.
func (s Settings) CheckRosterEntry(key *identity.Key, roster *identity.Roster) error {
	if err := s.HostList().Listed(s.Host, key); err != nil {
		return err
	}
	h, ok := roster.ByName(s.Host)
	if first, _, _ := strings.Cut(s.Host, "."); !ok {
		if _, known := roster.ByName(first); known {
			return fmt.Errorf("%s: host: found %q; write the name without its domain: %s", s.Path, s.Host, first)
		}
		return advice.Errorf("%s: host %.80q is not in %s; add it there: %s prints its entry",
			s.Path, s.Host, s.RosterFile(), advice.Run("suffrage identity show"))
	}
	if h.Fingerprint != key.Fingerprint() {
		return fmt.Errorf("%s: %s has fingerprint %s, the key in %s has %s: put the right one in the host list of every host",
			s.RosterFile(), s.Host, h.Fingerprint, s.KeyFile(), key.Fingerprint())
	}
	return nil
}

// CheckHost returns an error unless the roster has the host.
func (s Settings) CheckHost(roster *identity.Roster, host string) error {
	if _, ok := roster.ByName(host); ok {
		return nil
	}
	var names []string
	for _, h := range roster.Hosts() {
		names = append(names, h.Name)
	}
	return config.Invalid(fmt.Errorf("host %q is not in %s; it has: %s", host, s.RosterFile(), strings.Join(names, ", ")))
}

// CheckVirtualIP rejects a virtual IP that is a host's own address.
func (s Settings) CheckVirtualIP() error {
	roster, err := s.HostList().Load()
	if err != nil {
		return nil // others say so, and without agents there is none
	}
	var errs []error
	for i, p := range s.Address.Addresses() {
		if h, taken := roster.ByAddress(p.Addr()); taken {
			errs = append(errs, config.Problem{Key: fmt.Sprintf("address.ip[%d]", i), Found: "the own address of " + h.Name, Allowed: "an address that no host has for itself"})
		}
	}
	return errors.Join(errs...)
}

// listener is a key that says where something on this host listens, and its value.
type listener struct{ key, at string }

// listeners are all of them. Those without a default come last, because their owner chose the port.
func (s Settings) listeners() []listener {
	all := []listener{
		{"controller.metrics", s.Controller.Metrics},
		{"controller.page.listen", s.Controller.Page.Listen},
	}
	if !s.Agentless() {
		all = append(all, listener{"agent.listen", s.Agent.Listen}, listener{"agent.metrics", s.Agent.Metrics})
	}
	if m, err := s.MemberConfig(); err == nil {
		for _, l := range []listener{{"member.listen_peer", m.ListenPeer}, {"member.listen_client", m.ListenClient}, {"member.metrics", m.Metrics}} {
			if u, err := url.Parse(l.at); err == nil {
				all = append(all, listener{l.key, u.Host})
			}
		}
	}
	if len(s.Address.IP) > 0 {
		all = append(all, listener{"address.metrics", s.Address.Metrics})
	}
	return append(all,
		listener{"controller.page.tailscale.listen", s.Controller.Page.Tailscale.Listen},
		listener{"endpoint.listen", s.Endpoint.Listen},
		listener{"endpoint.client_port", ":" + strconv.Itoa(s.Endpoint.ClientPort)},
		listener{"endpoint.kubernetes", s.Endpoint.Kubernetes},
		listener{"agent.fleetlock", s.Agent.Fleetlock})
}

// listenerCheck are the settings as `suffrage config check` reads them once more, to find two listeners on one port.
// The services do not check this: not all of them have to run on a host.
type listenerCheck Settings

// Validate gives a config.Problem for each listener whose port another one has.
func (l *listenerCheck) Validate() error {
	var errs []error
	all := Settings(*l).listeners()
	for i, b := range all {
		for _, a := range all[:i] {
			if collide(a.at, b.at) {
				errs = append(errs, config.Problem{Key: b.key, Found: b.at + ", where " + a.key + " listens too", Allowed: "another port"})
			}
		}
	}
	return errors.Join(errs...)
}

// collide reports whether the second of two listeners could not start.
func collide(a, b string) bool {
	x, y := parseBindAddress(a), parseBindAddress(b)
	if x.Port() == 0 || x.Port() != y.Port() {
		return false
	}
	return x.Addr() == y.Addr() || covers(x.Addr(), y.Addr()) || covers(y.Addr(), x.Addr())
}

// covers reports whether a stands for all addresses of a kind, and b is one of them. In Linux [::] has those of IPv4 too.
func covers(a, b netip.Addr) bool {
	return a.IsUnspecified() && (a.Is6() || b.Is4())
}

// CheckPorts reports listeners that share a port.
func (s Settings) CheckPorts() error { return new(listenerCheck(s)).Validate() }

// CheckListeners reports listeners in a settings file that share a port.
func CheckListeners(path string) error {
	l := listenerCheck(Default())
	return config.Load(path, &l)
}

// parseBindAddress is an address and a port as the kernel sees them. It has port 0 if it names none, or a host.
func parseBindAddress(at string) netip.AddrPort {
	host, port, _ := net.SplitHostPort(at)
	switch host {
	case "":
		host = "::"
	case "localhost":
		host = "127.0.0.1"
	}
	a, err := netip.ParseAddr(host)
	n, bad := strconv.ParseUint(port, 10, 16)
	if err != nil || bad != nil {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(a.Unmap(), uint16(n))
}

// ExposedPorts returns the TCP ports on which a setting makes this host listen for other machines, by the key of that
// setting. Ports that come from the host list are not among them.
func (s Settings) ExposedPorts() map[string]uint16 {
	ports := map[string]uint16{}
	for _, l := range s.listeners() {
		if at := parseBindAddress(l.at); at.Port() != 0 && !at.Addr().IsLoopback() {
			ports[l.key] = at.Port()
		}
	}
	if s.Agent.ExposeMetrics {
		ports["agent.expose_metrics"] = MetricsPort
	}
	return ports
}
