package daemon

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/stop"
	"suffrage/membership/host"
)

// lateProofInterval is the time between two looks for the proof that this host's cluster was replaced.
const lateProofInterval = 3 * time.Second

// stopWhenReplaced stops this host's etcd if it has started or woken without the proof that a restore has replaced its
// cluster. It does so in every mode. It needs no fence, because the stored proof refuses the next start.
func stopWhenReplaced(ctx context.Context, s settings.Settings, key *identity.Key, log *slog.Logger) {
	logged := ""
	for poll.Sleep(ctx, lateProofInterval) {
		p := fleet.JudgeLateProof(ctx, s, key)
		if p == nil {
			continue
		}
		why := p.Keep
		if why == "" {
			err := stopServer(ctx, s)
			if err == nil {
				log.Warn("etcd was stopped, and keeps its data: "+p.Other.Text, "next", p.Other.NextStep().String())
				continue
			}
			why = err.Error()
		}
		if why != logged {
			logged = why
			log.Warn("etcd keeps running, although its cluster was replaced", "why", why, "next", p.Other.NextStep().String())
		}
	}
}

// checkNotRestored refuses the start of a member whose cluster a restore has replaced. If the proof has expired, it waits
// until the new cluster is gone instead.
func checkNotRestored(ctx context.Context, s settings.Settings, log *slog.Logger) error {
	for isFirst := true; ; isFirst = false {
		err := fleet.CheckNotReplaced(ctx, s.Path)
		if !errors.Is(err, fleet.ErrNewClusterServes) {
			return err
		}
		if isFirst {
			log.Warn(err.Error())
		}
		if !poll.Sleep(ctx, lateProofInterval) {
			return err
		}
	}
}

func stopServer(ctx context.Context, s settings.Settings) error {
	unit, err := openUnit(ctx, s, host.Systemd{Name: s.Agent.Unit})
	if err != nil {
		return err
	}
	return stop.Server(ctx, stop.Confirmed(), unit.Stop) // the owner has confirmed the restore
}
