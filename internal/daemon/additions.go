package daemon

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/reuse"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/guest"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/owner/machine"
)

const (
	// additionsInterval is the time between two updates of Suffrage's additions to K3s's settings. Each start of K3s
	// updates them too, so only K3s's commands in a shell and status depend on it.
	additionsInterval = 10 * time.Second
	additionsTimeout  = 30 * time.Second
	// serverAnswerAge is how long a server's answer counts, to save traffic.
	serverAnswerAge = 2 * time.Minute
)

// additionsKeeper keeps Suffrage's additions in step with the owner's settings and with the voters.
type additionsKeeper struct {
	s        settings.Settings
	log      *slog.Logger
	answers  sync.Map // a serverAnswer for each URL
	pacer    comparePacer
	problems atomic.Pointer[[]fitness.K3sProblem]
}

type serverAnswer struct {
	ca []byte
	at time.Time
}

// Problems returns what the last update has found wrong with K3s's next start.
func (k *additionsKeeper) Problems(context.Context) ([]fitness.K3sProblem, error) {
	return *cmp.Or(k.problems.Load(), new([]fitness.K3sProblem)), nil
}

// Run updates the additions until the context ends.
func (k *additionsKeeper) Run(ctx context.Context) {
	ctx, closeKept := reuse.Allow(ctx) // K3s's bootstrap data are large, and rarely change
	defer closeKept()
	for logged := ""; ; {
		if err := k.update(ctx); err == nil {
			logged = ""
		} else if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			k.log.Warn("Suffrage's additions to K3s's settings stay as they are", "err", err)
		}
		if !poll.Sleep(ctx, additionsInterval) {
			return
		}
	}
}

func (k *additionsKeeper) update(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, additionsTimeout)
	defer cancel()
	k3s, err := loadGuest(ctx, k.s)
	if err != nil {
		return err
	}
	facts, etcdErr := k3s.AskEtcd(ctx)
	if facts.FetchCA = k.fetchCA; k3s.Role() == additions.Joining { // it needs a server that answers now
		facts.FetchCA = guest.FetchCA
	}

	needsComparison := false
	facts.FetchSettings = func(ctx context.Context) []k3scarry.Source {
		needsComparison = true
		if len(facts.Voters) == 0 || !k.pacer.isDue() {
			return nil
		}
		return fetchVotersSettings(ctx, k.s, facts.Voters)
	}

	problems, err := k3s.Update(ctx, facts)
	if !needsComparison {
		k.pacer = comparePacer{}
	}

	// A wrong token stays in the report while it keeps etcd down.
	isComplete := err == nil && etcdErr == nil
	if isComplete || err != nil && len(problems) > 0 {
		k.problems.Store(&problems)
	}
	return err
}

// loadGuest reads the present host list and K3s's units.
func loadGuest(ctx context.Context, s settings.Settings) (guest.K3s, error) {
	roster, err := s.HostList().Load()
	if err != nil {
		return guest.K3s{}, err
	}
	return machine.NewStandby(s, roster).Guest(ctx)
}

// fetchCA asks a server again only if its last answer is old.
func (k *additionsKeeper) fetchCA(ctx context.Context, server string) ([]byte, error) {
	if last, has := k.answers.Load(server); has && time.Since(last.(serverAnswer).at) < serverAnswerAge {
		return last.(serverAnswer).ca, nil
	}
	ca, err := guest.FetchCA(ctx, server)
	if err == nil {
		k.answers.Store(server, serverAnswer{ca, time.Now()})
	}
	return ca, err
}
