package standby

import (
	"context"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/distro"
	"suffrage/internal/identity"
	"suffrage/internal/member"
	"suffrage/membership/host"
)

// Host is this host as its settings have it.
type Host struct {
	// Root is where its files are below; "" is /.
	Root string
	// Entry is its entry in the roster.
	Entry identity.RosterHost
	// Others are the addresses of the other hosts, and Source tells from which address
	// this one connects to them.
	Others []netip.Addr
	Source func(to netip.Addr) (netip.Addr, error)
	// Config is the settings file, and Problems what is wrong with it, with the key
	// and with the roster, one text each.
	Config   string
	Problems []string
	// Software is the version of this program.
	Software string
	// Dir has the key and the roster; everything is written in Data.
	Dir, Data string
	// Records is where the controller keeps its own, in Data or elsewhere.
	Records string
	// Datastore is etcd's own directory, and Quota its largest size in bytes.
	Datastore string
	Quota     int64
	// Unit is agent.unit: a service of systemd, the path of a socket, or nothing.
	Unit string
	// Reboot is agent.reboot: the agent may reboot this host.
	Reboot bool
	// Address: the settings have an address for the fleet, which this host may hold.
	Address bool
	// Member is the checked section of that name; unused where K3s is.
	Member member.Config
	// EndsCluster lets Remove stop this host's member. The caller knows that there is no other member.
	EndsCluster bool
	// Founder: initial_cluster names this host.
	Founder bool
	// K3s is nil where a member of Suffrage runs.
	K3s *K3s
	// External: somebody else runs etcd, so this host needs nothing that only a member of
	// Suffrage needs. Alone: no host runs an agent either, only the controller.
	External, Alone bool
	// Systemd is this host's.
	Systemd Systemd
	// Socket tells whether the server runs where Unit is a socket.
	Socket host.Unit
	// Report is what this host's agent tells. Nil: there is nobody to ask.
	Report func(context.Context) (fitness.Report, error)
	// Servers returns the facts of the K3s servers that answer, by host. It may be nil.
	Servers func(context.Context) map[string]fitness.Facts
	// Identity tells of which cluster and member a datastore is.
	Identity func(dataDir string) (cluster, member string)
	// Now is the time, and Synchronised whether the kernel's clock is set by
	// anything.
	Now          func() time.Time
	Synchronised func() (bool, error)
}

// K3s is where K3s is on this host.
type K3s struct {
	// AgentUnit runs K3s's agent while the host is no server; may be empty.
	AgentUnit string
	// DataDir is K3s's data directory, and ConfigDir where it reads settings beside
	// the file config.yaml in the directory above.
	DataDir, ConfigDir string
	// Server is where this host's server joins, if it ever has to, and TokenFile has the token for
	// that. Prepare gives K3s what is set here as variables, which count less than all that the
	// owner writes. Empty: the owner's files say it, or an earlier Prepare did.
	Server, TokenFile string
	// Stays: Remove leaves K3s in its present role, also as a server.
	Stays bool
}

// joins is the drop-in with these variables.
func (k K3s) joins() string {
	text := ""
	for _, v := range []struct{ name, value string }{{"K3S_URL", k.Server}, {"K3S_TOKEN_FILE", k.TokenFile}} {
		if v.value != "" {
			text += "Environment=" + v.name + "=" + v.value + "\n"
		}
	}
	if text == "" {
		return ""
	}
	return "# With these K3s joins the others again if its member was removed, and makes no cluster of its\n# own. Whatever you set yourself counts more.\n[Service]\n" + text
}

// Systemd is as much of it as is needed here.
type Systemd interface {
	// File looks at a unit; one that does not exist is no error.
	File(ctx context.Context, u host.Systemd) (host.UnitFile, error)
	// Reload has systemd read the files again.
	Reload(ctx context.Context) error
	// Enable has a unit started at boot, or no more.
	Enable(ctx context.Context, unit string, on bool) error
	// Stop ends a unit's processes.
	Stop(ctx context.Context, unit string) error
}

// Bus is the Systemd at an address of the system bus; "" is this machine's.
type Bus string

// File is Systemd's.
func (b Bus) File(ctx context.Context, u host.Systemd) (host.UnitFile, error) {
	u.Bus = string(b)
	return u.File(ctx)
}

// ActiveServices names all services that run or are starting.
func (b Bus) ActiveServices(ctx context.Context) ([]string, error) {
	return host.Systemd{Bus: string(b)}.ActiveServices(ctx)
}

// Reload is Systemd's.
func (b Bus) Reload(ctx context.Context) error {
	return host.Systemd{Name: agentUnit, Bus: string(b)}.Reload(ctx)
}

// Enable is Systemd's.
func (b Bus) Enable(ctx context.Context, unit string, on bool) error {
	return host.Systemd{Name: unit, Bus: string(b)}.Enable(ctx, on)
}

// Stop is Systemd's.
func (b Bus) Stop(ctx context.Context, unit string) error {
	return host.Systemd{Name: unit, Bus: string(b)}.Stop(ctx)
}

// at is where a path of the host is.
func (h Host) at(path string) string {
	if path == "" || h.Root == "" {
		return path
	}
	return filepath.Join(h.Root, path)
}

// standing is what this host has of any cluster.
func (h Host) standing() (host.Standing, error) {
	return host.StandingOf(h.at(h.Data), h.at(h.Datastore), h.Identity)
}

// systemd reports whether a unit of systemd runs the server.
func (h Host) systemd() bool { return strings.HasSuffix(h.Unit, ".service") }

// server is the unit that would run the server.
func (h Host) server() host.Systemd {
	u := host.Systemd{Name: h.serverName(), Data: h.Data}
	if h.K3s != nil {
		u.K3s, u.DataDir, u.Config = true, h.K3s.DataDir, h.K3s.ConfigDir
	}
	return u
}

func (h Host) serverName() string {
	switch {
	case h.systemd():
		return h.Unit
	case h.K3s != nil:
		return distro.K3s.ServerUnit
	}
	return memberUnit
}

// runs tells whether the server runs, and as which process where that is known.
func (h Host) runs(ctx context.Context) (bool, uint32, error) {
	if h.Socket != nil {
		s, err := h.Socket.State(ctx)
		return s.Running, 0, err
	}
	f, err := h.Systemd.File(ctx, h.server())
	if h.inContainer() {
		f.PID = 0 // it is that of another namespace
	}
	return f.Running, f.PID, err
}
