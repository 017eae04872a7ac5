package control

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// slowPods is a Node whose pods take so long to leave. Its first drain fails.
type slowPods struct {
	take  time.Duration
	calls []string
}

func (p *slowPods) Drain(ctx context.Context, host, _ string, tell func(string)) error {
	if p.calls = append(p.calls, "drain "+host); len(p.calls) == 1 {
		return errors.New("the API server is away")
	}
	tell(WaitingLine("1 pod with app=ci still running: ci/job-7"))
	select {
	case <-ctx.Done():
		p.calls = append(p.calls, "cancelled")
		return ctx.Err()
	case <-time.After(p.take):
		return nil
	}
}

func (p *slowPods) Uncordon(_ context.Context, host, _ string) error {
	p.calls = append(p.calls, "uncordon "+host)
	return nil
}

func TestLoopDrains(t *testing.T) {
	for _, tc := range []struct {
		name       string
		take, runs time.Duration
		calls      []string
		ordered    bool
		reason     string
	}{
		{"the restart follows the drain", time.Minute, 150 * time.Second, []string{"drain h3", "drain h3"}, true, ""},
		{"the drain leaves a pod at its timeout", 2 * time.Minute, 210 * time.Second, []string{"drain h3", "drain h3"}, true, ""},
		{"a job that does not finish undoes the step down", time.Hour, 210 * time.Second, []string{"drain h3", "drain h3", "cancelled", "uncordon h3"}, false,
			"the drain did not finish within 2m0s: 1 pod with app=ci still running: ci/job-7"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pods := &slowPods{take: tc.take}
				f := &armed{testFleet: newTestFleet(period, 3, 2), k3s: true, checked: true, pods: pods}
				time.AfterFunc(window+whole, func() { // everything has been measured by then
					f.do(func() {
						f.request = &membership.Request{Regrade: "h3", To: fitness.EtcdOnly, By: "anna", At: time.Now()}
					})
				})
				ctx, cancel := context.WithTimeout(t.Context(), window+whole+tc.runs)
				defer cancel()
				f.runFor(ctx, membership.Active, "h1")
				synctest.Wait()

				if !slices.Equal(pods.calls, tc.calls) || (len(f.order) > 0) != tc.ordered {
					t.Fatalf("calls %q and %d orders, want %q", pods.calls, len(f.order), tc.calls)
				}
				op := f.open
				if op == nil {
					op = &f.ended[0]
				}
				if !strings.HasPrefix(op.TurnedBack, tc.reason) || !strings.Contains(op.Why, "would lose h3: kube-system/kube-vip") {
					t.Errorf("undone because %q, want %q; begun because %q", op.TurnedBack, tc.reason, op.Why)
				}
				if f.podLists != 1 {
					t.Errorf("listed the pods %d times for one plan", f.podLists)
				}
			})
		})
	}
}

// A drain runs between the rounds. It must not evict pods after a refusal, or without the Lease.
func TestDrainStops(t *testing.T) {
	op := &membership.Operation{ID: "op", Out: "h3", In: "h4"}
	for name, stop := range map[string]func(ctx context.Context, o *Operator, loseLease func()){
		"a guard refuses": func(ctx context.Context, o *Operator, _ func()) {
			_ = o.Act(ctx, membership.Inputs{Open: op}, membership.Decision{Mode: membership.Active, Kind: membership.Refused, Operation: op})
		},
		"the Lease is lost": func(_ context.Context, _ *Operator, loseLease func()) { loseLease() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, loseLease := context.WithCancel(t.Context())
				defer loseLease()
				pods := &slowPods{take: time.Hour, calls: []string{"an earlier drain"}}
				o := &Operator{Journal: &armed{}, Workloads: pods}
				drain := membership.Decision{Mode: membership.Active, Operation: op, Step: &membership.Act{Verb: membership.Drain, Host: "h3"}}
				if err := o.Act(ctx, membership.Inputs{Open: op}, drain); err == nil {
					t.Fatal("the drain ended although a pod stays")
				}
				stop(ctx, o, loseLease)
				synctest.Wait()
				if want := []string{"an earlier drain", "drain h3", "cancelled"}; !slices.Equal(pods.calls, want) {
					t.Errorf("calls %q, want %q", pods.calls, want)
				}
			})
		})
	}
}

func TestDeadVoterIsUncordonedUnlessInMaintenance(t *testing.T) {
	for inMaintenance, want := range map[string][]string{"h2": {"uncordon h3"}, "h3": nil} {
		pods := &slowPods{}
		o := &Operator{Journal: &armed{}, Workloads: pods}
		in := membership.Inputs{Downtime: &membership.Downtime{Host: inMaintenance}}
		err := o.uncordonAfterOperation(t.Context(), in, membership.Operation{Out: "h3", Dead: true}, membership.Completed)
		if err != nil || !slices.Equal(pods.calls, want) {
			t.Errorf("%s is in maintenance: calls %q, want %q: %v", inMaintenance, pods.calls, want, err)
		}
	}
}

type stuckPod struct{ error }

func (stuckPod) Obstacle() string { return "1 pod stays" }

func TestDrainObstacle(t *testing.T) {
	for _, err := range []error{errors.New("1 pod stays"), stuckPod{errors.New("drain h3: timeout")}} {
		if got := drainObstacle(err); got != "1 pod stays" {
			t.Errorf("%v: %q", err, got)
		}
	}
}
