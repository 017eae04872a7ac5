package localk3s

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/localetcd"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// Read describes the K3s that a unit runs in this role, from its command line and its files.
func Read(u k3sconfig.Unit, role string) (*Installation, error) {
	dirs := distro.K3s.Paths
	s, err := u.Settings(dirs.ConfigDir)
	if err != nil {
		return nil, err
	}
	if !guest.HasLeft(u.Root, u.Name) { // else the server reads its usual files
		if dirs.ConfigDir, err = u.ConfigDir(dirs.ConfigDir); err != nil {
			return nil, err
		}
	}
	dirs.DataDir = filepath.Clean(cmp.Or(s.Last("data-dir").Value, dirs.DataDir))
	k := &Installation{Role: role, Unit: u.Name, Dirs: dirs, Port: cmp.Or(s.Port(), k3sconfig.DefaultPort)}
	k.ServerUnit, k.Dirs.AgentUnit = unitsFor(u.Name, role)
	if k.Node, err = u.NodeName(s); err != nil {
		return nil, err
	}
	clusterInit, _ := s.On("cluster-init") // standby check reports a wrong value
	// A relative path may hide a server's etcd, so this check comes first.
	if role != k3sconfig.ServerRole || clusterInit || s.Last("server").Value != "" {
		k.Fault = checkPaths(s)
	}
	if role != k3sconfig.ServerRole {
		return k, nil
	}
	k.EtcdDisabledIn, k.APIDisabledIn = findSwitch(s, "disable-etcd"), findSwitch(s, k3sconfig.DisableAPI)
	_, err = os.Stat(filepath.Join(u.Root, k.memberNameFile()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("look at K3s's etcd: %w: run this with sudo", err)
	}
	// Some releases write the name on every server (k3s-io/k3s#13728).
	endpoint := s.Last("datastore-endpoint").Value
	hasOtherStore := endpoint != "" || durable.Exists(u.Root, dirs.DataDir, "server", "db", "state.db")
	if k.RunsEtcd = err == nil && (!hasOtherStore || durable.Exists(u.Root, dirs.Datastore(), "member")); !k.RunsEtcd {
		k.SQLite = endpoint+s.Last("server").Value == ""
		return k, nil
	}
	command, err := u.Command()
	if err != nil {
		return nil, err
	}
	if k.Fault = (host.Systemd{K3s: true}).Takes(command); !slices.Contains(command, k3sconfig.ServerRole) {
		k.Fault = advice.Errorf("its command line hides K3s's flags: let ExecStart= run 'k3s server' without a shell or script, and run: %s",
			advice.Sudo("systemctl daemon-reload"))
	}
	k.Fault = cmp.Or(k.Fault, checkPaths(s), standby.CheckK3sDatastore(u, s, ""))
	k.ClusterInit = clusterInit
	return k, nil
}

// findSwitch returns the place that turns a flag on, or "". standby check reports a wrong value.
func findSwitch(s k3sconfig.Settings, flag string) string {
	if on, err := s.On(flag); err != nil || !on {
		return ""
	}
	return s.Last(flag).From
}

// homeMark matches what K3s replaces with its home folder, anywhere in data-dir.
var homeMark = regexp.MustCompile(`~|\$\{?HOME`)

// checkPaths refuses paths that depend on K3s's user or working directory, which Suffrage's services do not share.
func checkPaths(s k3sconfig.Settings) error {
	for _, flag := range []string{"data-dir", "config"} {
		given := s.Last(flag)
		inHome := flag == "data-dir" && homeMark.MatchString(given.Value)
		if given.Value != "" && !filepath.IsAbs(given.Value) || inHome {
			return fmt.Errorf("%s in %s is %s, and Suffrage needs an absolute path without ~ or $HOME: write the path out", cmp.Or(given.Variable, flag), given.From, given.Value)
		}
	}
	if rootless, _ := s.On("rootless"); rootless && s.Last("data-dir").Value == "" {
		return fmt.Errorf("rootless in %s puts K3s's data into a home folder, where Suffrage does not look: run K3s as root", s.Last("rootless").From)
	}
	return nil
}

// Installation is the K3s that runs on this host, as its owner installed it.
type Installation struct {
	RunsEtcd     bool   // it is a server, and runs etcd
	SQLite       bool   // it is a server, and keeps its data in SQLite
	Role         string // k3sconfig.ServerRole or k3sconfig.AgentRole
	Unit         string // the one that runs
	ServerUnit   string // runs K3s's server, now or once this host gets a vote
	Dirs         distro.Paths
	Node         string     // its Node's name
	Address      netip.Addr // of a server's etcd
	OtherServers []string   // addresses of the other servers' etcd
	Port         string     // of the API servers, at which other hosts join
	ClusterInit  bool
	// EtcdDisabledIn and APIDisabledIn name the place that takes this part from a server, or are empty.
	EtcdDisabledIn, APIDisabledIn string
	// Fault is a fault in its command line or its settings, which only the owner can change.
	Fault error
}

// memberNameFile has the name of this server's member of etcd.
func (k *Installation) memberNameFile() string {
	return filepath.Join(k.Dirs.Datastore(), "name")
}

// URL returns the address of this server's API, at which other hosts also join.
func (k *Installation) URL() string { return "https://" + net.JoinHostPort(k.Address.String(), k.Port) }

// ReadMembers finds out at which address this server's etcd is, and where the other ones are.
func (k *Installation) ReadMembers(ctx context.Context) error {
	name, err := os.ReadFile(k.memberNameFile())
	if err != nil {
		return err
	}
	cfg := etcd.DefaultConfig()
	cfg.Endpoints = []string{localetcd.Endpoint(ctx)}
	cfg.CA, cfg.Cert, cfg.Key = k.Dirs.EtcdTLS()
	if err := settings.CheckCertificateDates(cfg.Cert, k.Unit); err != nil {
		return err
	}
	client, err := cfg.Client()
	if err != nil {
		return fmt.Errorf("connect to K3s's etcd: %w", err)
	}
	defer client.Close()
	call, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	list, err := client.MemberList(call)
	if err != nil && etcd.IsLearnerRefusal(err) {
		return errors.New("K3s has not given this server its vote yet: run the same command again in a minute")
	}
	if err != nil {
		what, next := cfg.Why(ctx, err)
		return advice.Errorf("K3s's etcd does not answer on this host: %s\n  → %s\n  → See '%s', then run the same command again",
			what, next, advice.Run("journalctl -u %s", k.Unit))
	}
	for _, m := range list.Members {
		for _, peer := range m.PeerURLs[:min(1, len(m.PeerURLs))] {
			u, err := url.Parse(peer)
			if err != nil {
				continue
			}
			if m.Name != strings.TrimSpace(string(name)) {
				k.OtherServers = append(k.OtherServers, u.Hostname())
				continue
			}
			if k.Address, err = netip.ParseAddr(u.Hostname()); err != nil {
				return fmt.Errorf("K3s's etcd on this host has the peer URL %s, which names no address: set node-ip in /etc/rancher/k3s/config.yaml", peer)
			}
		}
	}
	if !k.Address.IsValid() {
		return advice.Errorf("K3s's etcd on this host is no member of its cluster: see '%s'", advice.Run("journalctl -u %s", k.Unit))
	}
	return nil
}

// ServerAddress returns the address of this server's etcd. It refuses another given address, because K3s has chosen
// it.
func (k *Installation) ServerAddress(given string) (machine.AddressChoice, error) {
	if given != "" && given != k.Address.String() {
		return machine.AddressChoice{}, config.Invalid(fmt.Errorf("K3s's etcd on this host is at %s, and --address says %s: leave --address out", k.Address, given))
	}
	return machine.AddressChoice{Address: k.Address, Why: "that of K3s's etcd"}, nil
}

// ApplyTo returns the default settings for a host with this K3s. The host's name and Suffrage's paths stay.
func (k *Installation) ApplyTo(was settings.Settings) settings.Settings {
	s := settings.DefaultFor(distro.K3s)
	s.Path, s.Host, s.Dir, s.Data = was.Path, was.Host, was.Dir, was.Data
	s.K3s, s.Agent.Unit = k.Dirs, k.ServerUnit
	return s
}

// CountMissing is how many other servers of K3s are not on the list.
func (k *Installation) CountMissing(l *identity.List) (n int) {
	for _, other := range k.OtherServers {
		if !slices.ContainsFunc(l.Hosts, func(h identity.RosterHost) bool { return h.Address.String() == other }) {
			n++
		}
	}
	return n
}

// ClusterID names the cluster that this host is in.
func (k *Installation) ClusterID() (string, error) {
	file := filepath.Join(k.Dirs.DataDir, "agent", "server-ca.crt")
	if k.RunsEtcd {
		file = filepath.Join(k.Dirs.DataDir, "server", "tls", "server-ca.crt")
	}
	ca, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("K3s's authority on this host: %w", err)
	}
	return apiserver.ClusterOf(ca), nil
}
