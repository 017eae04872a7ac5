package daemon

import (
	"context"
	"log/slog"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
)

// followInterval is how often the agent looks for a change of the owner's K3s unit.
const followInterval = 5 * time.Second

// unitFollower keeps the unit that Suffrage wrote for K3s's other role like the owner's.
type unitFollower struct {
	here standby.Host
	log  *slog.Logger
}

// Run starts standby.FollowUnit whenever the twin is outdated, until the context ends. It waits for a second look, so it
// does not get in the way of an owner who runs standby prepare next.
func (f unitFollower) Run(ctx context.Context) {
	ticker := time.NewTicker(followInterval)
	defer ticker.Stop()
	for looks := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		if !f.here.IsTwinOutdated(ctx) {
			looks = 0
			continue
		}
		const looksBetweenTries = 12
		if looks++; looks%looksBetweenTries != 2 {
			continue
		}
		if err := (services.Units{Manager: f.here.Systemd}).Start(ctx, standby.FollowUnit); err != nil {
			f.log.Warn("the unit for K3s's other role was not updated", "err", err)
			continue
		}
		f.log.Info("the unit for K3s's other role follows a change of yours", "unit", f.here.TwinUnit())
		if !f.here.IsTwinOutdated(ctx) {
			looks = 0
		}
	}
}

// Problems is an agent.K3sCheck.
func (f unitFollower) Problems(ctx context.Context) ([]fitness.K3sProblem, error) {
	problem, err := f.here.FindTwinDifference(ctx)
	if problem == nil {
		return nil, err
	}
	return []fitness.K3sProblem{*problem}, nil
}
