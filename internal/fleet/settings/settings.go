// Package settings loads, completes and validates the settings of a host. A value comes from the host's own
// file, or else from its copy of the fleet's shared settings, or else it is the default.
//
// Settings are data. Their methods touch local files at most: they open no connection and start no service.
package settings

import (
	"cmp"
	_ "embed"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/logging"
	"suffrage/internal/datastore/member"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/endpoint"
	"suffrage/internal/service/virtualip/hold"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

// DefaultPath is the settings file that is used without --config.
const DefaultPath = "/etc/suffrage/suffrage.yaml"

// Example has every key with its default, unit and what breaks when it is
// wrong; a test decodes it and compares it with DefaultSettings.
//
//go:embed example.yaml
var Example string

// Settings are the one file of a host. Each section belongs to the package that
// uses it; agent, member and controller read the same file.
type Settings struct {
	// Host is the name of this host in the roster.
	Host string `yaml:"host"`
	// Dir holds host.key, roster.yaml, ca.crt and host.crt.
	Dir string `yaml:"dir"`
	// Data is where everything is written.
	Data string `yaml:"data"`
	// Flavour says who runs etcd: etcd, which are the members of Suffrage, k3s, or
	// external, which is somebody else.
	Flavour    string           `yaml:"flavour"`
	K3s        distro.Paths     `yaml:"k3s"`
	Agent      agent.Config     `yaml:"agent"`
	Member     member.Config    `yaml:"member"`
	Etcd       etcd.Config      `yaml:"etcd"`
	Controller Controller       `yaml:"controller"`
	Kubernetes apiserver.Config `yaml:"kubernetes"`
	Snapshots  snapshots.Config `yaml:"snapshots"`
	Endpoint   endpoint.Config  `yaml:"endpoint"`
	Address    hold.Config      `yaml:"address"`
	Authority  Authority        `yaml:"authority"`
	// Maintenance is when hosts may reboot by themselves.
	Maintenance Maintenance    `yaml:"maintenance"`
	Log         logging.Config `yaml:"log"`

	// Path is the file that these settings were read from.
	Path string `yaml:"-"`
	// listed: the file names no etcd, so the endpoints are the hosts of the signed list.
	listed bool
	// source is nil unless the settings are from a file.
	source *source
}

// Controller is the section "controller": timing and policy.
type Controller struct {
	// Mode is that of a new fleet: dry-run, lead or active. Later it can only lower the
	// mode, and only until the owner runs suffrage mode.
	Mode string `yaml:"mode"`
	// Metrics is where /metrics, /livez, /readyz and /decision are served.
	Metrics string `yaml:"metrics"`
	// Page is the page in the browser.
	Page Page `yaml:"page"`
	// Round is the time between two rounds; one to twenty sample periods.
	Round fitness.Duration `yaml:"round"`
	// HostTimeout bounds the pull of one agent on a LAN. Slow links add their round trips. If it is
	// too low, a busy host seems away. If it is too high, one that is away delays the round.
	HostTimeout fitness.Duration `yaml:"host_timeout"`
	// SessionTTL is how long leadership outlives its holder, in whole seconds. With
	// less than etcd.MinTTL a voter that freezes would cost the controller its
	// leadership; then that is used.
	SessionTTL fitness.Duration `yaml:"session_ttl"`
	// Target is the number of voters, until the owner says otherwise: odd, 3 to 7.
	Target int `yaml:"target"`
	// Maximum is the highest number of members at any time: above target, since
	// a swap passes through target+1. 6 leaves room for five voters.
	Maximum int `yaml:"maximum"`
	// StallTime is how long a learner may take until it has caught up (K3s: 5 minutes
	// without progress, of which a copy of the datastore shows none until it is whole).
	// The cooldown after any membership change is this plus one window.
	StallTime fitness.Duration `yaml:"stall_time"`
	// Soak is how long all voters, the newcomer among them, have to be well
	// before the old one goes.
	Soak fitness.Duration `yaml:"soak"`
	// SeparateMachines says that no two hosts share a machine, although they are virtual machines or containers.
	SeparateMachines bool `yaml:"separate_machines"`
	// RegradeHeadroom is the memory, in bytes, that has to be available above
	// safe memory for a whole window before a K3s server that was stepped down to
	// etcd-only steps back up. It has to be more than stepping down frees, or the
	// server would step up and down in turns: a K3s server takes 1606 MB, an agent 275
	// (K3s's resource profiling). 0: no server changes its grade by itself.
	RegradeHeadroom int64 `yaml:"regrade_headroom"`
	// LeaseStore is where the shared Lease is: etcd, or kubernetes, in the
	// section of that name. It has to be the same on every host, or there are two.
	LeaseStore string `yaml:"lease_store"`
	// Lease is the timing of the shared Lease.
	Lease lease.Config `yaml:"lease"`
	// Records is where the inputs of changed decisions are kept, at most 200
	// files and 256 MiB. Default: decisions under data.
	Records string         `yaml:"records"`
	Limits  fitness.Limits `yaml:"limits"`
}

// Where the Lease can be.
const (
	LeaseInEtcd       = "etcd"
	LeaseInKubernetes = "kubernetes"
)

// Page is the section controller.page of the settings.
type Page struct {
	// Listen is an IP address and a port; empty: no page. On loopback it is plain
	// HTTP; anywhere else mutual TLS with the keys of the roster.
	Listen string `yaml:"listen"`
	// Writes lets whoever reaches the page say pin, eligible, pause and swap, with any
	// name: on loopback that is everybody on this host.
	Writes bool `yaml:"writes"`
	// API lets programs make the changes that a caller could make in the web UI.
	API       bool      `yaml:"api"`
	Tailscale Tailscale `yaml:"tailscale"`
}

// Loopback reports whether only this machine reaches the page.
func (c Page) Loopback() bool {
	a, err := netip.ParseAddrPort(c.Listen)
	return err == nil && a.Addr().Unmap().IsLoopback()
}

// Authority is the section "authority", for the host with the fleet's CA.
type Authority struct {
	// Announce shows the fleet to hosts on the local network.
	Announce bool `yaml:"announce"`
}

// Default returns the settings of an empty file.
func Default() Settings {
	return Settings{
		Dir:     filepath.Dir(DefaultPath),
		Data:    "/var/lib/suffrage",
		Flavour: distro.Etcd.Name,
		K3s:     distro.K3s.Paths,
		Agent:   agent.DefaultConfig(),
		Member:  member.DefaultConfig(),
		Etcd:    etcd.DefaultConfig(),
		Controller: Controller{
			Mode:        "dry-run",
			Metrics:     "127.0.0.1:7402",
			Page:        Page{Listen: "127.0.0.1:7403", Tailscale: Tailscale{Viewers: []string{}, Operators: []string{}}},
			Round:       fitness.Duration(3 * time.Second),
			HostTimeout: fitness.Duration(2 * time.Second),
			SessionTTL:  fitness.Duration(etcd.DefaultTTL),
			Target:      3,
			Maximum:     6,
			StallTime:   fitness.Duration(5 * time.Minute),
			Soak:        fitness.Duration(30 * time.Second),
			LeaseStore:  LeaseInEtcd,
			Lease:       lease.DefaultConfig(),
			Limits:      fitness.DefaultLimits(),
		},
		Kubernetes: apiserver.DefaultConfig(),
		Snapshots:  snapshots.DefaultConfig(),
		Address:    hold.DefaultConfig(),
		Log:        logging.DefaultConfig(),
	}
}

// DefaultFor returns the default settings of a distribution.
func DefaultFor(d distro.Distro) Settings {
	s := Default()
	if s.Flavour = d.Name; d.Embedded {
		s.Member.Heartbeat, s.Member.ElectionTimeout = fitness.Duration(d.Heartbeat), fitness.Duration(d.ElectionTimeout)
		s.Controller.Limits.ElectionTimeout = s.Member.ElectionTimeout
		s.Controller.SessionTTL, s.Controller.RegradeHeadroom = fitness.Duration(d.SessionTTL), d.RegradeHeadroom
		s.Controller.LeaseStore = LeaseInKubernetes
	}
	return s
}

// Distro returns the distribution that runs etcd.
func (s Settings) Distro() distro.Distro {
	d, _ := distro.Lookup(s.Flavour)
	return d
}

// stallTime returns controller.stall_time, raised if needed to what every learner takes.
func (s Settings) stallTime() fitness.Duration {
	return max(s.Controller.StallTime, fitness.Duration(etcd.MinStall(s.Member.ElectionTimeout.Std())))
}

// SessionTTL returns controller.session_ttl, raised if needed to outlast a frozen voter.
func (s Settings) SessionTTL() fitness.Duration {
	return max(s.Controller.SessionTTL, fitness.Duration(etcd.MinTTL(s.Member.ElectionTimeout.Std(), s.Etcd.Timeout.Std())))
}

// Policy returns the settings that membership.Decide uses.
func (s Settings) Policy() membership.Policy {
	c := s.Controller
	p := membership.Policy{Mode: c.Mode, Target: c.Target, Maximum: c.Maximum, Period: s.Agent.Period, StallTime: s.stallTime(), Soak: c.Soak, Limits: c.Limits, Maintenance: s.Maintenance.describe()}
	p.SeparateMachines = c.SeparateMachines
	if !s.Distro().OwnMember {
		p.Flavour, p.RegradeHeadroom = s.Flavour, c.RegradeHeadroom
	}
	if s.Distro().Embedded {
		p.DrainTimeout = s.Kubernetes.DrainTimeout
	}
	return p
}

// MemberConfig returns the section "member" with its defaults filled in.
func (s Settings) MemberConfig() (member.Config, error) {
	m := s.Member
	if d := s.Distro(); !d.OwnMember {
		return m, d.ErrNoMember
	}
	m.Name, m.Hosts = cmp.Or(m.Name, s.Host), s.HostList()
	for _, l := range []struct {
		to   *string
		port uint16
	}{{&m.ListenPeer, 2380}, {&m.ListenClient, 2379}} {
		if *l.to != "" {
			continue
		}
		roster, err := s.HostList().Load()
		if err != nil {
			return m, fmt.Errorf("set member.listen_peer and member.listen_client, or correct the host list: %w", err)
		}
		h, ok := roster.ByName(s.Host)
		if !ok {
			return m, fmt.Errorf("host %q is not in %s: add it, or set member.listen_peer and member.listen_client", s.Host, s.RosterFile())
		}
		*l.to = etcdURL(h, l.port)
	}
	m.AdvertisePeer = cmp.Or(m.AdvertisePeer, m.ListenPeer)
	if len(m.InitialCluster) == 0 {
		m.InitialCluster = s.Founders()
	}
	if m.CA+m.Cert+m.Key == "" && strings.HasPrefix(m.ListenPeer, "https:") {
		m.CA, m.Cert, m.Key = filepath.Join(s.Dir, "ca.crt"), filepath.Join(s.Dir, "host.crt"), s.KeyFile()
	}
	return m, nil
}
