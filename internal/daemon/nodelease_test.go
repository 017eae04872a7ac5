package daemon

import (
	"context"
	"io/fs"
	"log/slog"
	"testing"
	"testing/synctest"

	"suffrage/internal/service/agent"
	"suffrage/internal/service/nodelease"
	"suffrage/membership"
	"suffrage/membership/host"
)

type obedientServer struct{ agent.Server }

func (obedientServer) Order(context.Context, host.Order) host.Result {
	return host.Result{Outcome: host.Done}
}

func TestOrdersThatStopTheKubeletWakeTheKeeper(t *testing.T) {
	for verb, want := range map[membership.Verb]bool{
		membership.StartMember: true, membership.Regrade: true, membership.Retire: true, membership.Restart: true,
		membership.Fence: false, membership.SaveSnapshot: false,
	} {
		synctest.Test(t, func(t *testing.T) {
			opened := false
			keeper := nodelease.NewKeeper(func() (nodelease.Lease, error) { opened = true; return nil, fs.ErrNotExist }, slog.New(slog.DiscardHandler))
			go keeper.Run(t.Context())
			r := nodeKeepingServer{obedientServer{}, keeper}.Order(t.Context(), host.Order{Verb: verb})
			synctest.Wait()
			if opened != want || r.Outcome != host.Done {
				t.Errorf("%s: the Lease was opened: %t; the order is %s", verb, opened, r.Outcome)
			}
		})
	}
}
