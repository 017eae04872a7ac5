package host

import (
	"context"
	"maps"
	"net"
	"net/url"
	"slices"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/membership"
)

// K3s has what a host needs if its etcd runs within a K3s server (K3s's pkg/etcd).
//
// A server without a datastore adds itself as a learner, so an order to start names no member. A removed server
// moves its datastore aside and joins again at its next start, so only the fence keeps it out. A host that is no
// server may run K3s's agent.
type K3s struct {
	// Config is where K3s reads settings beside config.yaml, in the order of names:
	// /etc/rancher/k3s/config.yaml.d.
	Config string
	// DataDir is K3s's data directory. If it is empty, the command line may name any.
	DataDir string
	// Address is this host's address. It becomes node-ip, and so etcd's peer URL, unless the owner has set node-ip.
	// If it is empty, the owner has to.
	Address string
	// Agent is the unit of K3s's agent, or nil. It starts only while the host is fenced:
	// AssertPathExists=DATA/fence.json.
	Agent Unit
	// Server returns the server's unit, whose variables and command line K3s reads too. If it is nil, only files
	// count.
	Server func(context.Context) (K3sUnit, error)
	// Log reads what the server has logged since a time. It may be nil.
	Log func(ctx context.Context, since time.Time) (string, error)
	// Probe asks the server's API server and kubelet. It may be nil.
	Probe Prober
	// BeforeStepDown runs before a full server restarts as etcd-only. It gets the order's term. If it fails, K3s
	// does not restart. It may be nil.
	BeforeStepDown func(ctx context.Context, k3s Settings, term uint64) error
	// Fetch gets the settings of another server for an operation. It may be nil.
	Fetch func(ctx context.Context, host, operation string) (Bundle, error)
}

// describeFlavour says who runs etcd here, for a refusal.
func (s *Server) describeFlavour() string {
	if s.options.K3s != nil {
		return "K3s runs etcd here (flavour) and joins by itself"
	}
	return "a member of Suffrage runs here (flavour) and needs an ID"
}

// readServerUnit returns the unit of K3s's server. If K3s.Server is nil, that has no command line and no
// variables.
func (k *K3s) readServerUnit(ctx context.Context) (K3sUnit, error) {
	if k.Server == nil {
		return K3sUnit{UnitFile: UnitFile{EnvironmentFiles: []string{}}}, nil
	}
	return k.Server(ctx)
}

// readSettings reads the settings of K3s's server, without the files named.
func (k *K3s) readSettings(ctx context.Context, without ...string) (Settings, error) {
	u, err := k.readServerUnit(ctx)
	if err != nil {
		return nil, err
	}
	return u.Settings(k.Config, without...)
}

// chooseJoinURL returns the URL at which K3s joins, as a server or as an agent: that of the first peer on
// another host. It returns "" without K3s.
func (k *K3s) chooseJoinURL(ctx context.Context, self string, peers map[string]string) (address string, err error) {
	if k == nil {
		return "", nil
	}
	s, err := k.readSettings(ctx, joinDropIn, gradeDropIn)
	if err != nil {
		return "", err
	}
	own := additions.HostOf(peers[self])
	for _, name := range slices.Sorted(maps.Keys(peers)) {
		if at := additions.HostOf(peers[name]); at != "" && at != own {
			return "https://" + net.JoinHostPort(at, joinPort(s, peers)), nil
		}
	}
	return "", newRefusal(BadOrder, "the peers name no other server that %s could join at", self)
}

// joinPort returns the port at which K3s's servers accept new nodes. All of them use the same one. A host that
// was only an agent may know it only from the server that it joined.
func joinPort(s Settings, peers map[string]string) string {
	if port := s.Port(); port != "" {
		return port
	}
	if u, err := url.Parse(s.Last("server").Value); err == nil && u.Port() != "" {
		for _, peer := range peers { // an address in front of the servers may have a port of its own
			if additions.HostOf(peer) == u.Hostname() {
				return u.Port()
			}
		}
	}
	return K3sPort
}

// K3sPort is the default of K3s's --https-listen-port.
const K3sPort = "6443"

// changeRole updates Suffrage's additions for a new role. If server is empty, K3s joins the one that it has.
func (k *K3s) changeRole(ctx context.Context, f durable.Folder, role additions.Role, server string, carried *delivery) error {
	u, err := k.readServerUnit(ctx)
	if err != nil {
		return err
	}
	s, err := u.Settings(k.Config)
	if err != nil {
		return err
	}
	r := additions.Request{NewRole: true, Server: server, Carried: carried.listAdditions()}
	if carried != nil {
		r.Lasting = carried.lasting
	}
	if s.needsNodeIP(role != additions.Agent) {
		r.NodeIP = k.Address
	}
	return u.request(ctx, f, k.Config, role, r)
}

// request changes some of Suffrage's additions, and keeps K3s's role.
func (k *K3s) request(ctx context.Context, f durable.Folder, r additions.Request) error {
	u, err := k.readServerUnit(ctx)
	if err != nil {
		return err
	}
	return u.request(ctx, f, k.Config, additions.Undecided, r)
}

// checkStart refuses a start with which K3s would join elsewhere, not at all, or make a cluster of its own.
func (k *K3s) checkStart(ctx context.Context, joins bool) error {
	if k == nil {
		return nil
	}
	u, err := k.readServerUnit(ctx)
	if err != nil {
		return err
	}
	all, err := u.Obstacles(ctx, k.Config, k.DataDir, joins)
	if len(all) > 0 {
		return newRefusal(membership.NotQualified, "%s: %s", all[0].Found, all[0].Help)
	}
	return err
}

// prepareServerStart stops K3s's agent, and writes the settings for K3s's server. The host is still fenced then,
// so a boot cannot start both, which would run the same containers. It writes before it stops anything, so the
// agent goes on if the disk is not writable.
func (k *K3s) prepareServerStart(ctx context.Context, f durable.Folder, server string, carried *delivery) error {
	if err := k.request(ctx, f, additions.Request{Server: server}); err != nil {
		return err
	}
	if err := k.writeCarriedFiles(f, carried); err != nil {
		return err
	}
	if err := k.stopAgent(ctx, f); err != nil {
		return err
	}
	return k.changeRole(ctx, f, additions.Joining, server, carried)
}

// stopAgent stops K3s's agent, if this host has a unit for it.
func (k *K3s) stopAgent(ctx context.Context, f durable.Folder) error {
	if k == nil || k.Agent == nil {
		return nil
	}
	f.MarkCrashPoint("stop", "agent unit")
	return k.Agent.Stop(ctx)
}

// startAgent takes the keys for servers out of Suffrage's drop-ins, and starts K3s's agent. If server is empty,
// the agent joins the one that the settings name.
func (k *K3s) startAgent(ctx context.Context, f durable.Folder, server string) error {
	if k == nil {
		return nil
	}
	if err := k.changeRole(ctx, f, additions.Agent, server, nil); err != nil {
		return err
	}
	if k.Agent == nil {
		return nil
	}
	f.MarkCrashPoint("start", "agent unit")
	return k.Agent.Start(ctx)
}
