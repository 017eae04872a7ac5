package daemon

import (
	"context"
	"math"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/service/agent"
)

// maxComparePause limits the time between two comparisons with the other voters' settings.
const maxComparePause = 5 * time.Minute

// comparePacer spaces out those comparisons, because a value that only this host has never becomes equal.
type comparePacer struct {
	pause time.Duration
	last  time.Time
}

// isDue reports whether to compare now. It doubles the pause after each comparison.
func (p *comparePacer) isDue() bool {
	if time.Since(p.last) < p.pause {
		return false
	}

	p.last, p.pause = time.Now(), min(max(2*p.pause, additionsInterval), maxComparePause)
	return true
}

// fetchVotersSettings returns what the voters with these addresses report of their K3s settings. It returns nil unless
// all of them do.
func fetchVotersSettings(ctx context.Context, s settings.Settings, addresses []string) (voters []k3scarry.Source) {
	_, key, roster, err := settings.LoadHost(s.Path)
	if err != nil {
		return nil
	}

	ctx, cancel := s.WithHostTimeout(ctx)
	defer cancel()
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()

	for _, h := range roster.Hosts() {
		if !slices.Contains(addresses, h.Address.String()) {
			continue
		}

		r, err := agents.Pull(ctx, h.Name, math.MaxUint64) // no samples
		if err != nil || r.Facts.K3sCarry == nil || r.Facts.Server == nil {
			return nil
		}

		isEtcdOnly := r.Facts.Server.Grade == fitness.EtcdOnly
		voters = append(voters, k3scarry.Source{Host: h.Name, Settings: r.Facts.K3sCarry, MayLack: isEtcdOnly})
	}

	if len(voters) != len(addresses) {
		return nil
	}
	return voters
}
