package control

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/membership"
)

// In each case h3 is unfit, so mode active would swap it.
func TestDryRunCarriesOutOnlyAPermittedRequest(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for name, c := range map[string]struct {
		request membership.Request
		begun   bool
	}{
		"plain":                  {membership.Request{Out: "h3", In: "h5"}, false},
		"permitted":              {membership.Request{Out: "h3", In: "h5", Permitted: true}, true},
		"permitted, but refused": {membership.Request{Out: "h4", In: "h5", Permitted: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &armed{testFleet: newTestFleet(period, 3, 2)}
				f.do(func() { f.slow["h3"] = time.Now() })
				asks := time.AfterFunc(2*window+whole, func() {
					c.request.By, c.request.At = "anna", time.Now()
					f.do(func() { f.request = &c.request })
				})
				defer asks.Stop()
				_ = f.run(t, membership.DryRun, "h1") // it ends with its deadline
				if (f.request == nil) != c.request.Permitted {
					t.Errorf("the request is %v: only a permitted one is taken up", f.request)
				}
				if (f.open != nil) != c.begun || (len(f.order) > 0) != c.begun {
					t.Fatalf("operation %+v, %d orders", f.open, len(f.order))
				}
				if !c.begun {
					return
				}
				f.order = nil
				_ = f.run(t, membership.DryRun, "h2") // another controller, and the request is gone
				if !f.open.Permitted() || f.open.In != "h5" || len(f.order) == 0 {
					t.Errorf("the next controller gave %d orders for %+v", len(f.order), f.open)
				}
			})
		})
	}
}

func TestPermissionDoesNotCoverAnotherOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2)}
		f.do(func() { f.slow["h3"] = time.Now() })
		_ = f.run(t, membership.Active, "h1")
		if f.open == nil {
			t.Fatal("mode active began no swap")
		}
		f.open.Figures = f.open.Reasons() // the mode holds only what an older controller began
		f.taken.Store(0)
		f.request = &membership.Request{Target: 5, By: "anna", At: time.Now(), Permitted: true}
		if _ = f.run(t, membership.DryRun, "h1"); f.taken.Load() > 0 {
			t.Error("dry-run continued the swap")
		}
	})
}

func TestUndoTakesTheLeaseInDryRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2)}
		in, err := f.gatherer().Gather(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		op := membership.Begin(in, membership.Plan{Out: "h3", OutMember: "id-h3"}, 7, "anna", "")
		f.open = &op
		f.entries.Say = func(p *membership.Policy) {
			p.Paused, p.Undo = &membership.Say{Value: true, By: "anna"}, &membership.Stop{Operation: op.ID, By: "anna"}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*period)
		defer cancel()
		if _ = f.runFor(ctx, membership.DryRun, "h1"); f.open != nil || len(f.ended) != 1 || f.ended[0].Outcome != membership.Undone {
			t.Errorf("open: %+v; ended: %+v", f.open, f.ended)
		}
	})
}

func TestDryRunRecordsTheGainOfAPermittedSwap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2)}
		g := f.gatherer()
		var in membership.Inputs
		for range 2 { // the first round only begins the windows
			var err error
			if in, err = g.Gather(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * window)
		}
		in.Policy.Mode = membership.DryRun

		swap := membership.Operation{ID: "a", Out: "h4", In: "h3", ClusterID: in.View.ClusterID}
		automatic := membership.End(in, swap, membership.Completed)
		permitted := automatic
		permitted.ID, permitted.Figures = "p", []membership.Datum{{Name: "goal_permitted", Value: 1, Unit: "1"}}
		loop := &Loop{Acting: &Acting{}}

		in.Operations = []membership.Operation{automatic}
		if purpose := loop.leasePurpose(in, membership.Decide(in)); purpose != "" {
			t.Errorf("dry-run takes the Lease for %s", purpose)
		}

		in.Operations = []membership.Operation{automatic, permitted}
		measured := findMeasured(in)
		if loop.leasePurpose(in, membership.Decide(in)) == "" || len(measured) != 1 || measured[0].WriteTimes().Since == 0 {
			t.Fatalf("measured: %+v", measured)
		}

		in.Operations = measured
		if purpose := loop.leasePurpose(in, membership.Decide(in)); purpose != "" {
			t.Errorf("it keeps the Lease for %s", purpose)
		}
	})
}
