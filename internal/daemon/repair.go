package daemon

import (
	"context"
	"log/slog"
	"net/url"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/reuse"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// A check for the alarm asks one member. An attempt to repair asks all hosts, so it is repeated less often.
const alarmInterval, repairInterval = 15 * time.Second, time.Minute

// repairWhenFull clears the alarm NOSPACE where the owner has allowed that. The agents do it, because a full etcd elects
// no controller, and only they can store a snapshot.
func repairWhenFull(ctx context.Context, s settings.Settings, self identity.RosterHost, log *slog.Logger) {
	routine, closeKept := reuse.Allow(ctx)
	defer closeKept()
	for said, pause := "", alarmInterval; poll.Sleep(ctx, pause); {
		if pause = alarmInterval; !isFull(routine, s.Refreshed(), self) {
			said = ""
			continue
		}
		pause = repairInterval
		if err := repairOnce(ctx, s.Path, log); err != nil && err.Error() != said && ctx.Err() == nil {
			said = err.Error()
			log.Warn("the full database is not repaired automatically", "why", err, "next", advice.Sudo("suffrage db repair").String())
		}
	}
}

// isFull asks this host's member, or else the first one of the settings. A standby asks nobody, because only a
// voter repairs.
func isFull(ctx context.Context, s settings.Settings, self identity.RosterHost) bool {
	if len(s.Etcd.Endpoints) == 0 || host.Fenced(s.Data) != nil {
		return false
	}
	member := s.Etcd.Endpoints[0]
	for _, e := range s.Etcd.Endpoints {
		if u, err := url.Parse(e); err == nil && u.Hostname() == self.Address.String() {
			member = e
		}
	}
	ctx, cancel := s.WithEtcdTimeout(ctx)
	defer cancel()
	return etcd.ReportsNoSpace(ctx, s.Etcd, member)
}

func repairOnce(ctx context.Context, path string, log *slog.Logger) error {
	f, err := fleet.Open(path, nil)
	if err != nil {
		return err
	}
	defer f.Close()
	done, err := f.RepairUnattended(ctx, func(line string) { log.Info("repairing the full database", "step", line) })
	if err != nil {
		return err
	}
	log.Warn("the full database is repaired", "bytes_before", done.Before, "bytes", done.Size, "snapshot", done.Snapshot)
	// The notification to the owner comes from this record. K3s and all clients are coming back now, so a write may fail.
	for try := 1; ; try++ {
		err := f.Call(ctx, func(ctx context.Context) error { return etcd.SaveRepair(ctx, f.KV, done) })
		if err != nil && try < 4 && poll.Sleep(ctx, alarmInterval) {
			continue
		}
		if err != nil {
			log.Warn("the repair is not in the history, and no notification tells of it", "err", err)
		}
		return nil
	}
}
