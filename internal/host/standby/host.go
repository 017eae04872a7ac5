package standby

import (
	"context"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// Host describes this host by its settings. Its methods check it, and prepare it as a standby.
type Host struct {
	// Root is the directory that stands for the host's /. It may be empty.
	Root string
	// Entry is its entry in the host list.
	Entry identity.RosterHost
	// Others are the addresses of the other hosts, and Source tells from which address
	// this one connects to them.
	Others []netip.Addr
	Source func(to netip.Addr) (netip.Addr, error)
	// Names has the names of the other hosts.
	Names map[netip.Addr]string
	// FetchCA returns the CA certificates that the K3s server at a URL offers. It may be nil.
	FetchCA func(ctx context.Context, server string) ([]byte, error)
	// Config is the settings file. Problems says what is wrong with that, the key or the host list.
	Config   string
	Problems []string
	// Software is the version of this program.
	Software string
	// Dir has the key and the host list. The services write only in Data.
	Dir, Data string
	// Records is the controller's directory, in Data or elsewhere.
	Records string
	// Datastore is etcd's own directory, and Quota its largest size in bytes.
	Datastore string
	Quota     int64
	// Unit is agent.unit: a service of systemd, the path of a socket, or nothing.
	Unit string
	// Reboot is agent.reboot: the agent may reboot this host.
	Reboot bool
	// Address says that the fleet has a virtual IP, which this host may hold.
	Address bool
	// Member is the validated section member of the settings. It is unused with K3s.
	Member member.Config
	// Founder: initial_cluster names this host.
	Founder bool
	// K3s is nil unless K3s runs etcd.
	K3s *K3s
	// External: somebody else runs etcd, so this host needs nothing that only a member of
	// Suffrage needs. Alone: no host runs an agent either, only the controller.
	External, Alone bool
	// IsUpgrade says that the package's script runs Prepare. It then enables and starts nothing that the owner has disabled.
	IsUpgrade bool
	// LeavesServerAlone is for a change of settings. Prepare then enables no server and no K3s that the owner has disabled.
	LeavesServerAlone bool
	// Systemd controls this host's units.
	Systemd services.Manager
	// Socket tells whether the server runs where Unit is a socket.
	Socket host.Unit
	// Report fetches the report of this host's agent. It may be nil.
	Report func(context.Context) (fitness.Report, error)
	// Servers returns the facts of the K3s servers that answer, by host. It may be nil.
	Servers func(context.Context) map[string]fitness.Facts
	// Identity tells of which cluster and member a datastore is.
	Identity func(dataDir string) (cluster, member string)
	// Now returns the time. Synchronised reports whether a service such as NTP sets the clock.
	Now          func() time.Time
	Synchronised func() (bool, error)
}

// K3s has K3s's units and paths on this host.
type K3s struct {
	// AgentUnit runs K3s's agent while the host is no server; may be empty.
	AgentUnit string
	// DataDir is K3s's data directory, and ConfigDir where it reads settings beside
	// the file config.yaml in the directory above.
	DataDir, ConfigDir string
	// Voters are the addresses of the other voters, if the caller knows them. K3s's server may need one to join.
	Voters []string
}

// tokenFile returns the path at which K3s's server keeps the cluster's token.
func (k K3s) tokenFile() string { return filepath.Join(k.DataDir, "server", "token") }

// Files reads and plans changes to the host's files.
func (h Host) Files() manifest.Root { return manifest.Root(h.Root) }

// underRoot returns a path of the host with Root before it.
func (h Host) underRoot(path string) string {
	if path == "" || h.Root == "" {
		return path
	}
	return filepath.Join(h.Root, path)
}

// ReadStanding reads what this host has of any cluster: its fence, role and datastores.
func (h Host) ReadStanding() (host.Standing, error) {
	return host.StandingOf(h.underRoot(h.Data), h.underRoot(h.Datastore), h.Identity)
}

// usesSystemd reports whether a unit of systemd runs the server.
func (h Host) usesSystemd() bool { return strings.HasSuffix(h.Unit, ".service") }

// ServerUnit returns the unit that runs etcd: Suffrage's member, or K3s's server.
func (h Host) ServerUnit() host.Systemd {
	u := host.Systemd{Name: h.ServerUnitName(), Data: h.Data}
	if h.K3s != nil {
		u.K3s, u.DataDir, u.Config = true, h.K3s.DataDir, h.K3s.ConfigDir
	}
	return u
}

// ServerUnitName returns agent.unit if that is a service, and otherwise the flavour's usual unit.
func (h Host) ServerUnitName() string {
	switch {
	case h.usesSystemd():
		return h.Unit
	case h.K3s != nil:
		return distro.K3s.ServerUnit
	}
	return memberUnit
}

// IsServerRunning reports whether the server runs. It also returns its process ID, or 0 if that is unknown.
func (h Host) IsServerRunning(ctx context.Context) (bool, uint32, error) {
	if h.Socket != nil {
		s, err := h.Socket.State(ctx)
		return s.Running, 0, err
	}
	f, err := h.Systemd.File(ctx, h.ServerUnit())
	if h.InContainer() {
		f.PID = 0 // it is that of another namespace
	}
	return f.Running, f.PID, err
}

// Container is the service manager of a host whose K3s runs in a container. Such a host has no unit files, and
// sees neither K3s's program nor its processes.
type Container interface {
	services.Manager
	// K3sVersion returns what K3s prints for --version.
	K3sVersion(ctx context.Context) (string, error)
	// K3sHasFlag is k3sconfig.HasFlag for that K3s.
	K3sHasFlag(ctx context.Context, flag string) (bool, error)
}

// InContainer reports whether K3s runs in a container, without systemd.
func (h Host) InContainer() bool {
	_, is := h.Systemd.(Container)
	return is
}

// containerK3s stands for the path of K3s in messages.
const containerK3s = "the K3s in the container"

// askContainerRelease asks the K3s in the container for its version.
func askContainerRelease(ctx context.Context, c Container) (string, error) {
	said, err := c.K3sVersion(ctx)
	if err != nil {
		return "", err
	}
	return parseRelease(containerK3s, []byte(said))
}
