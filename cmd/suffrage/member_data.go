package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"suffrage/fitness"
	"suffrage/internal/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

// comparing is how long a start may wait for the comparison of its data. One voter
// that does not answer takes a third of it.
const comparing = 3 * time.Second

// verifyData refuses to start a member whose data are damaged: a majority of the
// voters agree with each other and not with it. Where that cannot be found out the
// member starts, and the controller compares it later.
//
// etcd's own check before a start (InitialCorruptCheck) stays off. It refuses at the
// first voter that differs, so one damaged voter keeps all sound ones from starting.
func verifyData(ctx context.Context, s settings.Settings, dataDir string, log *slog.Logger) error {
	db := filepath.Join(dataDir, "member", "snap", "db")
	file, err := os.Stat(db)
	if err != nil || len(s.Etcd.Endpoints) == 0 {
		return nil // nothing to compare, or nobody to compare it with
	}
	began := time.Now()
	later := func(why any) error {
		log.Info("data are not compared before the start; the controller compares them later", "why", why, "took", time.Since(began).Round(time.Millisecond))
		return nil
	}
	if file.Size() > 4*etcd.SmallDatabase { // free pages count here
		return later(fmt.Sprintf("the database has %d MiB", file.Size()>>20))
	}
	ctx, cancel := context.WithTimeout(ctx, comparing)
	defer cancel()
	own, err := snapshots.ReadStopped(ctx, db, 0)
	if err != nil {
		return later(err)
	}
	cfg := s.Etcd
	cfg.Timeout = min(cfg.Timeout, fitness.Duration(comparing/3))
	hash, compact, err := etcd.NewComparer(cfg).Majority(ctx, own.Revision)
	if err != nil {
		return later(err)
	}
	if compact > own.CompactRevision {
		own, err = snapshots.ReadStopped(ctx, db, compact)
	}
	switch {
	case err != nil:
		return later(err)
	case compact != own.CompactRevision:
		return later("the other voters have more of the history")
	case hash != own.HashKV:
		return &exitError{exitFenced, fmt.Errorf("%s: the data of this member are damaged: at revision %d it has hash %08x, but most voters have %08x; on another host run: suffrage remove-dead %s (docs/refusals.md#data-differs)",
			membership.DataDiffers, own.Revision, own.HashKV, hash, s.Host)}
	}
	log.Info("data are the same as those of a majority of the voters", "revision", own.Revision, "took", time.Since(began).Round(time.Millisecond))
	return nil
}
