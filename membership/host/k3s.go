package host

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/url"
	"slices"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership"
)

// K3s has what a host needs if its etcd runs within a K3s server (K3s's pkg/etcd).
//
// A server without a datastore adds itself as a learner, so an order to start names no member. A removed server
// moves its datastore aside and joins again at its next start, so only the fence and the checks before that
// start keep it out. A host that is no server may run K3s's agent.
type K3s struct {
	k3sconfig.Home
	// Agent is the unit of K3s's agent, or nil. It starts only while the host is fenced:
	// AssertPathExists=DATA/fence.json.
	Agent Unit
	// Log reads what the server has logged since a time. It may be nil.
	Log func(ctx context.Context, since time.Time) (string, error)
	// Probe asks the server's API server and kubelet. It may be nil.
	Probe Prober
	// BeforeStepDown runs before a full server restarts as etcd-only. It gets the order's term. If it fails, K3s
	// does not restart. It may be nil.
	BeforeStepDown func(ctx context.Context, k3s k3sconfig.Settings, term uint64) error
	// Fetch gets the settings of another server for an operation. It may be nil.
	Fetch k3sconfig.Fetch
	// FindRemoval asks a voter for the operation that removes the datastore's member, or has done so. It may be nil.
	FindRemoval func(context.Context) (*membership.Operation, error)
	// ConfirmListed returns nil if the fleet still has this host. Only then it becomes a K3s agent without an order. It may be nil.
	ConfirmListed func(context.Context) error
}

// at returns K3s's home with the crash points of an order's files.
func (k *K3s) at(f durable.Folder) k3sconfig.Home {
	home := k.Home
	home.Before = f.Before
	return home
}

// fetchSettings gets the servers' settings for an order to start. It returns nil if there is nothing to write.
func (k *K3s) fetchSettings(ctx context.Context, f durable.Folder, self string, o Order) (*k3sconfig.Delivery, error) {
	if len(o.SettingsFrom) == 0 {
		return nil, nil
	}
	if k == nil || k.Fetch == nil {
		return nil, newRefusal(BadOrder, "the agent of %s cannot fetch K3s's settings", self)
	}
	d, err := k.at(f).PlanDelivery(ctx, self, o.Operation, o.SettingsFrom, k.Fetch)
	if refused, ok := errors.AsType[*k3sconfig.RefusedError](err); ok {
		return nil, &codedError{Refused, membership.NotQualified, refused.Err}
	}
	return d, err
}

// removeCarried removes all that was carried to this host, if it has K3s.
func (k *K3s) removeCarried(f durable.Folder) error {
	if k == nil {
		return nil
	}
	return k.at(f).RemoveCarried()
}

// describeFlavour says who runs etcd here, for a refusal.
func (s *Server) describeFlavour() string {
	if s.options.K3s != nil {
		return "K3s runs etcd here (flavour) and joins by itself"
	}
	return "a member of Suffrage runs here (flavour) and needs an ID"
}

// chooseJoinURL returns the URL at which K3s joins, as a server or as an agent: that of the first peer on
// another host. It returns "" without K3s.
func (k *K3s) chooseJoinURL(ctx context.Context, self string, peers map[string]string) (address string, err error) {
	if k == nil {
		return "", nil
	}
	s, err := k.Settings(ctx, string(additions.DropIn), string(additions.Grade))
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
func joinPort(s k3sconfig.Settings, peers map[string]string) string {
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
	return k3sconfig.DefaultPort
}

// checkStart refuses a start with which K3s would join elsewhere, not at all, or make a cluster of its own.
func (k *K3s) checkStart(ctx context.Context, joins bool) error {
	if k == nil {
		return nil
	}
	u, err := k.ReadUnit(ctx)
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
func (k *K3s) prepareServerStart(ctx context.Context, f durable.Folder, server string, carried *k3sconfig.Delivery) error {
	if err := k.at(f).Request(ctx, additions.Request{Server: server}); err != nil {
		return err
	}
	if err := k.at(f).WriteCarriedFiles(carried); err != nil {
		return err
	}
	if err := k.stopAgent(ctx, f); err != nil {
		return err
	}
	return k.at(f).ChangeRole(ctx, additions.Joining, server, carried)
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
	if err := k.at(f).ChangeRole(ctx, additions.Agent, server, nil); err != nil {
		return err
	}
	if k.Agent == nil {
		return nil
	}
	f.MarkCrashPoint("start", "agent unit")
	return k.Agent.Start(ctx)
}
