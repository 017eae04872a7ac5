// Package distro describes what differs between the distributions that run etcd: capabilities, units,
// paths and defaults. Starting and stopping them is the job of host.Unit.
package distro

import (
	"errors"
	"path/filepath"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// Distro is one way to run etcd.
type Distro struct {
	membership.Capabilities
	// Name is the value of "flavour" in the settings file.
	Name string
	// ServerUnit is the systemd unit that runs etcd.
	ServerUnit string
	// Paths are the defaults of an embedded etcd.
	Paths Paths
	// Heartbeat, ElectionTimeout, SessionTTL and RegradeHeadroom are the default settings of an embedded etcd.
	Heartbeat, ElectionTimeout, SessionTTL time.Duration
	RegradeHeadroom                        int64
	// ErrNoMember is the answer to commands that create, reset or restore Suffrage's own etcd.
	ErrNoMember error
}

// The supported distributions.
var (
	Etcd = Distro{Name: "etcd", Capabilities: membership.CapabilitiesOf(""), ServerUnit: "suffrage-member.service"}
	K3s  = Distro{
		Name: membership.K3s, Capabilities: membership.CapabilitiesOf(membership.K3s), ServerUnit: "k3s.service",
		Paths:     Paths{DataDir: "/var/lib/rancher/k3s", ConfigDir: "/etc/rancher/k3s/config.yaml.d", AgentUnit: "k3s-agent.service"},
		Heartbeat: 500 * time.Millisecond, ElectionTimeout: 5 * time.Second, SessionTTL: 25 * time.Second, RegradeHeadroom: 3 << 29,
		ErrNoMember: advice.Errorf("flavour is k3s: K3s runs etcd. To restore its cluster, run: %s (docs/5-trouble/recovery.md)",
			advice.Sudo("suffrage init --from FILE")),
	}
	External = Distro{
		Name: membership.External, Capabilities: membership.CapabilitiesOf(membership.External),
		ErrNoMember: errors.New("flavour is external: Suffrage does not run this etcd. Use its own tools to create, reset or restore the cluster"),
	}
)

// Lookup returns the distribution with this name. For an unknown name it returns Etcd and false.
func Lookup(name string) (Distro, bool) {
	for _, d := range []Distro{Etcd, K3s, External} {
		if d.Name == name {
			return d, true
		}
	}
	return Etcd, false
}

// Paths locate K3s on a host. They are the section "k3s" of the settings.
type Paths struct {
	// DataDir is K3s's --data-dir.
	DataDir string `yaml:"data_dir"`
	// ConfigDir has the drop-ins of K3s's settings. Suffrage writes one there.
	ConfigDir string `yaml:"config_dir"`
	// AgentUnit runs K3s's agent while this host is not a server. It may be empty.
	AgentUnit string `yaml:"agent_unit"`
}

// Datastore returns etcd's data directory.
func (p Paths) Datastore() string { return filepath.Join(p.DataDir, "server", "db", "etcd") }

// EtcdTLS returns the files that a client of etcd needs.
func (p Paths) EtcdTLS() (ca, cert, key string) {
	dir := filepath.Join(p.DataDir, "server", "tls", "etcd")
	return filepath.Join(dir, "server-ca.crt"), filepath.Join(dir, "client.crt"), filepath.Join(dir, "client.key")
}

// APIServerPort is the default port of K3s's API servers.
const APIServerPort = 6443

// NoVotes explains why Suffrage changes no member of an external etcd.
const NoVotes = "Suffrage moves no votes where somebody else runs etcd (docs/6-other/your-etcd.md)"
