package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/authority"
)

// handoverRetry is the wait after an attempt to take the CA over.
const handoverRetry = 30 * time.Second

// followAuthority takes the CA over whenever the signed list names this host as its successor.
func followAuthority(ctx context.Context, s settings.Settings, log *slog.Logger) {
	failed := ""
	for poll.Sleep(ctx, pollInterval) {
		if l, err := s.HostList().LoadList(); err != nil || l.Successor() != s.Host {
			continue
		}
		if err := startHandover(ctx, s); err != nil && ctx.Err() == nil && err.Error() != failed {
			failed = err.Error()
			log.Warn(fmt.Sprintf("the CA has not moved to this host; trying again; to do it by hand: %s", advice.Sudo("suffrage authority take")), "err", err)
		}
		poll.Sleep(ctx, handoverRetry)
	}
}

// startHandover leaves the work to a unit of root's. In a container the agent is root, and has no sandbox.
func startHandover(ctx context.Context, s settings.Settings) error {
	if container.Inside() {
		_, err := authority.TakeIfSuccessor(ctx, s.Path, nil)
		return err
	}
	return services.Local().Start(ctx, standby.HandoverUnit)
}
