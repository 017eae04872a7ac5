package agent

import (
	"context"
	"errors"
	"time"

	"suffrage/internal/base/identity"
)

// watchRoster reads a changed roster. It runs as a probe, because reading a file can hang, and
// because the report has to show a roster that cannot be read.
func (a *Agent) watchRoster(context.Context, time.Duration) error {
	taken, err := a.roster.Look()
	if taken {
		a.log.Info("using the changed host list", "hosts", a.roster.Load().Len())
	}
	if errors.Is(err, identity.ErrRemoved) {
		a.stop(err)
	}
	return err
}

// syncPeers starts and stops pings so that they match a changed roster. A host with a new address or key
// counts as another host, so its old samples are dropped.
func (a *Agent) syncPeers(ctx context.Context) {
	roster := a.roster.Load()
	if roster == a.pingedRoster {
		return
	}
	a.pingedRoster = roster
	wanted := map[string]identity.RosterHost{}
	for _, h := range a.peerHosts() {
		wanted[h.Name] = h
	}
	for name, p := range a.peers {
		if wanted[name] != p.host {
			p.stopPinging()
			delete(a.peers, name)
		}
	}
	for name, h := range wanted {
		if a.peers[name] == nil {
			a.peers[name] = a.startPinging(ctx, h)
		}
	}
	a.store.keepPeers(a.peers)
}
