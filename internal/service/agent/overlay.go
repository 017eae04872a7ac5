package agent

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"time"

	"suffrage/fitness"
	"suffrage/probes"
)

// readOverlay asks Tailscale for the paths to the other hosts. A host without Tailscale is not
// broken.
func (a *Agent) readOverlay(ctx context.Context, _ time.Duration) error {
	peers := a.peerAddresses()
	o, err := probes.ReadOverlay(ctx, a.o.Config.TailscaleSocket, peers)
	note := ""
	if err != nil {
		note = clip(err.Error())
	} else if len(o.Paths) == 0 {
		note = "Tailscale reaches none of the listed hosts"
	}
	now := a.store.now()
	changed := a.paths.update(o.Paths, now)
	a.paths.keepPeers(peers)
	a.store.updateFacts(func(f *fitness.Facts) {
		f.Paths, f.OverlayNote, f.OverlayExpires = o.Paths, note, 0
		if !o.KeyExpires.IsZero() {
			f.OverlayExpires = a.toReportClock(o.KeyExpires)
		}
	})
	for _, p := range changed {
		a.log.Info("path changed", "peer", p.Peer, "path", p.String())
	}
	if errors.Is(err, probes.ErrNoOverlay) {
		return nil
	}
	return err
}

// seenPaths are the last paths that this agent saw, by peer. The path of a peer that is away
// for a while, for instance during a boot, stays.
type seenPaths map[string]fitness.Path

// update fills in since when each path has had its kind, and which kind it had before. It returns
// the paths whose kind has just changed.
func (s seenPaths) update(paths []fitness.Path, now int64) (changed []fitness.Path) {
	for i := range paths {
		p := &paths[i]
		last, seen := s[p.Peer]
		switch {
		case !seen:
			p.Since = now
		case last.Kind == p.Kind:
			p.Since, p.Before = last.Since, last.Before
		default:
			p.Since, p.Before = now, last.Kind
			changed = append(changed, *p)
		}
		s[p.Peer] = *p
	}
	return changed
}

// keepPeers drops the paths to hosts that have left the roster.
func (s seenPaths) keepPeers(peers map[string]netip.Addr) {
	maps.DeleteFunc(s, func(name string, _ fitness.Path) bool { return !peers[name].IsValid() })
}
