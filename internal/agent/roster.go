package agent

import (
	"context"
	"errors"
	"time"

	"suffrage/internal/identity"
)

// watchRoster reads a changed roster. It runs as a probe, because reading a file can hang, and
// because the report has to show a roster that cannot be read.
func (a *Agent) watchRoster(context.Context, time.Duration) error {
	taken, err := a.roster.Look()
	if taken {
		a.log.Info("using the changed roster", "hosts", a.roster.Load().Len())
	}
	if errors.Is(err, identity.ErrRemoved) {
		a.removed(err)
	}
	return err
}

// meet pings the hosts of the roster, if the roster has changed. A host with a new address or
// key counts as another host, so its old samples are dropped.
func (a *Agent) meet(ctx context.Context) {
	roster := a.roster.Load()
	if roster == a.met {
		return
	}
	a.met = roster
	wanted := map[string]identity.RosterHost{}
	for _, h := range a.others() {
		wanted[h.Name] = h
	}
	for name, p := range a.peers {
		if wanted[name] != p.host {
			p.leave()
			delete(a.peers, name)
		}
	}
	for name, h := range wanted {
		if a.peers[name] == nil {
			a.peers[name] = a.follow(ctx, h)
		}
	}
	a.store.keepPeers(a.peers)
}
