package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/base/reuse"
	"suffrage/internal/rules/request"
	"suffrage/membership"
)

// armed is a fleet whose agents carry out orders, with a Lease that is always free. Here the
// question is whether an operation begins at all. memtest proves what an operation does.
type armed struct {
	*testFleet
	taken   atomic.Int32
	open    *membership.Operation
	order   []membership.Order
	request *membership.Request
	logs    strings.Builder
	end     *request.End // of the cleared request
	target  int          // the owner's target; 0: none
	k3s     bool         // K3s runs the servers, and all are full
	checked bool         // their agents report checks
	unread  error
	waiting []string // controllers
	deaf    bool     // the Lease's store does not answer
	leases  []membership.ForeignLease
	demoted string
	ended   []membership.Operation
	// pods turns drains on. podLists counts how often the pods were listed.
	pods     Workloads
	podLists int
	// unchecked are the errors of the next checks of the Lease. unspared is why the others
	// cannot do without any voter.
	unchecked int
	unspared  error
	// mayReuse has, for each round, whether it could reuse connections.
	mayReuse []bool
	// wrapped is the Book in place of the fleet, or nil.
	wrapped Book
}

func (f *armed) Read(ctx context.Context) (Entries, error) {
	e, err := f.testFleet.Read(ctx)
	f.do(func() {
		f.mayReuse = append(f.mayReuse, reuse.IsAllowed(ctx))
		e.Request, e.Controllers, e.Leases = f.request, f.waiting, f.leases
		if err == nil {
			err = f.unread
		}
	})
	if f.pods != nil {
		e.Operations, e.Nodes = f.ended, map[string]membership.Node{"h3": {Kubelet: "v1.36.4+k3s1", ControlPlane: true}}
		e.Say = func(p *membership.Policy) { p.Drain, p.DrainTimeout = true, fitness.Duration(2*time.Minute) }
	}
	if f.target != 0 {
		e.Say = func(p *membership.Policy) { p.Target, p.Maximum = f.target, 6 }
	}
	return e, err
}

func (f *armed) ControlPlanePods(context.Context, string) (string, error) {
	f.podLists++
	return "kube-system/kube-vip", nil
}

func (f *armed) Record(_ context.Context, _ uint64, op membership.Operation) error {
	f.ended = append(f.ended, op)
	return nil
}

func (f *armed) clear(_ context.Context, r membership.Request, end *request.End) error {
	f.do(func() {
		if f.request != nil && f.request.Same(r) {
			f.request, f.end = nil, end
		}
	})
	return nil
}

func (f *armed) Save(_ context.Context, op *membership.Operation) error { f.open = op; return nil }
func (f *armed) Term() uint64                                           { return 7 }

func (f *armed) Check(context.Context) error {
	if f.unchecked > 0 {
		f.unchecked--
		return errors.New("etcdserver: request timed out")
	}
	return nil
}

func (f *armed) Order(_ context.Context, _ string, o membership.Order) error {
	f.order = append(f.order, o)
	return nil // the order succeeds, but has no effect
}

// members answers only Spare.
type members struct {
	Members
	f *armed
}

func (m members) Spare(context.Context, string) error { return m.f.unspared }

// removals records which hosts have no API server any more.
type removals struct {
	Removals
	f *armed
}

func (r removals) Demote(_ context.Context, host string) error {
	r.f.do(func() { r.f.demoted = host })
	return nil
}

func (f *armed) Pull(ctx context.Context, host string, after uint64) (fitness.Report, error) {
	r, err := f.testFleet.Pull(ctx, host, after)
	r.Facts.Server = &fitness.ServerFacts{Role: "standby"}
	if host < "h4" { // it votes
		r.Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true}
	}
	if f.pods != nil && host >= "h4" {
		r.Facts.Server.Fenced = true
	} else if f.k3s {
		r.Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true, Grade: fitness.Full}
	}
	if f.checked {
		r.Facts.Server.Checks = &fitness.ServerChecks{}
	}
	return r, err
}

// run runs a loop on a host until a voter that is slow from now on has been slow for a whole
// window. It gives the error with which the loop ended.
func (f *armed) run(t *testing.T, mode, on string) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*window+whole+20*period)
	defer cancel()
	return f.runFor(ctx, mode, on)
}

func (f *armed) runFor(ctx context.Context, mode, on string) error {
	g := f.gatherer()
	g.Agents, g.Book, g.Policy.Mode = f, f, mode
	if f.wrapped != nil {
		g.Book = f.wrapped
	}
	if f.k3s {
		g.Policy.Flavour = membership.K3s
	}
	l := &Loop{Gatherer: g, Round: period, Log: slog.New(slog.NewTextHandler(&f.logs, nil)), Acting: &Acting{
		Host: on, Pace: period, Expire: f.clear,
		Away: func(err error) bool { return errors.Is(err, errRefused) },
		Peek: func(context.Context) (*membership.Operation, error) { return f.open, nil },
		Take: func(ctx context.Context, _ string, lead Lead) error {
			f.taken.Add(1)
			if f.deaf {
				<-ctx.Done()
				return ctx.Err()
			}
			return lead(ctx, &Operator{Journal: f, Members: members{f: f}, Hosts: f, Removals: removals{f: f}, History: f, Workloads: f.pods, By: membership.ByController, ClearRequest: f.clear, Peer: func(h string) string { return "https://" + h }},
				func() (*membership.Operation, error) { return f.open, nil })
		},
	}}
	NewMetrics(prometheus.NewRegistry(), l)
	return l.Run(ctx)
}

func TestLoopActsOnlyWhereItIsTold(t *testing.T) {
	for _, tc := range []struct {
		name, mode, on string
		taken, begun   bool
		err            error
	}{
		{"dry-run takes no Lease", membership.DryRun, "h1", false, false, context.DeadlineExceeded},
		{"active begins with a snapshot", membership.Active, "h1", true, true, context.DeadlineExceeded},
		{"never its own host", membership.Active, "h3", true, false, ErrHandOver},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &armed{testFleet: newTestFleet(period, 3, 2)}
				f.do(func() { f.slow["h3"] = time.Now() })
				err := f.run(t, tc.mode, tc.on)
				if !errors.Is(err, tc.err) {
					t.Errorf("ended with %v, want %v", err, tc.err)
				}
				if (f.taken.Load() > 0) != tc.taken || (f.open != nil) != tc.begun {
					t.Errorf("took the Lease %d times, operation %+v", f.taken.Load(), f.open)
				}
				if first, last := f.mayReuse[0], f.mayReuse[len(f.mayReuse)-1]; !first || last == tc.taken {
					t.Errorf("reuse in the first round: %v, in the last: %v; only rounds without the Lease may reuse", first, last)
				}
				if !tc.begun {
					return
				}
				if f.open.Out != "h3" || f.open.In != "h4" || f.taken.Load() != 1 {
					t.Errorf("%s → %s under %d Leases", f.open.Out, f.open.In, f.taken.Load())
				}
				if len(f.order) == 0 {
					t.Fatal("nothing was ordered")
				}
				if o := f.order[0]; o.Verb != membership.SaveSnapshot || o.Term != 7 || o.Operation != f.open.ID {
					t.Errorf("ordered %+v first, want a snapshot", o)
				}
			})
		})
	}
}

// Waiting for the Lease would stop the rounds, so the loop does not ask while another program holds it.
func TestLoopWaitsForAnotherProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2), leases: []membership.ForeignLease{{Namespace: "suffrage", Holder: "upgrade.sh"}}}
		f.request = &membership.Request{Out: "h3", In: "h4", By: "anna", At: time.Now()}
		f.do(func() { f.slow["h3"] = time.Now() })
		f.run(t, membership.Active, "h1")
		if f.taken.Load() != 0 {
			t.Fatalf("asked for the Lease %d times while another program held it", f.taken.Load())
		}
		f.do(func() { f.leases = nil })
		f.run(t, membership.Active, "h1")
		if f.open == nil {
			t.Error("no swap began after the program released the Lease")
		}
	})
}

// The owner's request is started or refused. After that it is gone.
func TestLoopTakesUpRequests(t *testing.T) {
	for _, tc := range []struct {
		name, mode, on string
		out, in        string
		left, begun    bool
		err            error
	}{
		{"a swap that nothing asks for but the owner", membership.Active, "h1", "h2", "h5", false, true, context.DeadlineExceeded},
		{"refused", membership.Active, "h1", "h4", "h5", false, false, context.DeadlineExceeded},
		{"dry-run writes nothing", membership.DryRun, "h1", "h2", "h5", true, false, context.DeadlineExceeded},
		{"left to another controller", membership.Active, "h2", "h2", "h5", true, false, ErrHandOver},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &armed{testFleet: newTestFleet(period, 3, 2)}
				// By now everything that is needed has been measured.
				time.AfterFunc(window+whole+10*period, func() {
					f.do(func() { f.request = &membership.Request{Out: tc.out, In: tc.in, By: "anna", At: time.Now()} })
				})
				if err := f.run(t, tc.mode, tc.on); !errors.Is(err, tc.err) {
					t.Errorf("ended with %v, want %v", err, tc.err)
				}
				if (f.request != nil) != tc.left || (f.open != nil) != tc.begun {
					t.Fatalf("request %+v, operation %+v", f.request, f.open)
				}
				if tc.begun && (f.open.Out != tc.out || f.open.In != tc.in || f.open.By != "anna") {
					t.Errorf("%s → %s by %s", f.open.Out, f.open.In, f.open.By)
				}
				if isRefused := !tc.left && !tc.begun; (f.end != nil) != isRefused ||
					isRefused && *f.end != (request.End{Outcome: request.Refused, Why: "h4 has no vote"}) {
					t.Errorf("the request ended with %+v", f.end)
				}
				if f.end != nil && !strings.Contains(f.logs.String(), `decision=refused reason="h4 has no vote"`) {
					t.Errorf("the log lacks the reason:\n%s", &f.logs)
				}
				if tc.mode == membership.DryRun && f.taken.Load() > 0 {
					t.Errorf("took the Lease %d times", f.taken.Load())
				}
			})
		})
	}
}

func TestRequestThatTheModeHoldsExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2)}
		f.request = &membership.Request{Out: "h2", In: "h5", By: "anna", At: time.Now()}
		ctx, cancel := context.WithTimeout(t.Context(), membership.RequestTime+3*period)
		defer cancel()
		if err := f.runFor(ctx, membership.DryRun, "h1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("ended with %v", err)
		}
		if f.request != nil || f.end == nil || f.end.Outcome != request.Expired || f.taken.Load() > 0 {
			t.Errorf("request %+v, end %+v, %d Leases", f.request, f.end, f.taken.Load())
		}
	})
}

// An order for a regrade has the new grade. A controller never gives it to its own host, whose
// API server it may be using.
func TestLoopRegrades(t *testing.T) {
	for _, on := range []string{"h1", "h2"} {
		synctest.Test(t, func(t *testing.T) {
			f := &armed{testFleet: newTestFleet(period, 3, 2), k3s: true}
			time.AfterFunc(window+whole+10*period, func() {
				f.do(func() {
					f.request = &membership.Request{Regrade: "h2", To: fitness.EtcdOnly, By: "anna", At: time.Now()}
				})
			})
			err := f.run(t, membership.Active, on)
			if on == "h2" {
				if !errors.Is(err, ErrHandOver) || f.open != nil || len(f.order) > 0 {
					t.Errorf("on its own host: %v, operation %+v, orders %+v", err, f.open, f.order)
				}
				return
			}
			if f.open == nil || f.open.Regrade != "h2" || f.open.To != fitness.EtcdOnly || f.open.Member == "" || f.open.InPeer != "" {
				t.Fatalf("%v, operation %+v", err, f.open)
			}
			want := membership.Order{Verb: membership.Regrade, Term: 7, Operation: f.open.ID, Member: f.open.Member, To: fitness.EtcdOnly,
				WatchesKubelet: true}
			if len(f.order) > 0 && !f.order[0].Deadline.IsZero() {
				want.Deadline = f.order[0].Deadline
			} else {
				t.Error("no order has a deadline")
			}
			if len(f.order) == 0 || !reflect.DeepEqual(f.order[0], want) {
				t.Errorf("orders %+v, want %+v first", f.order, want)
			}
			if f.demoted != "h2" {
				t.Errorf("the role was taken off the Node of %q, not of h2", f.demoted)
			}
		})
	}
}

// A controller that takes over an open operation leaves the step down of its own host to another one,
// if there is one.
func TestLoopKeepsItsOwnAPIServer(t *testing.T) {
	for _, controllers := range [][]string{{"h1", "h2"}, {"h2"}} {
		synctest.Test(t, func(t *testing.T) {
			f := &armed{testFleet: newTestFleet(period, 3, 2), k3s: true, checked: true, waiting: controllers}
			in, err := f.gatherer().Gather(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			i := slices.IndexFunc(in.View.Members, func(m membership.Member) bool { return m.Host == "h2" })
			f.open = new(membership.Begin(in, membership.Plan{Regrade: "h2", To: fitness.EtcdOnly, Member: in.View.Members[i].ID}, 6, "anna", ""))
			ctx, cancel := context.WithTimeout(t.Context(), 20*period)
			defer cancel()
			err = f.runFor(ctx, membership.Active, "h2")
			switch alone := len(controllers) == 1; {
			case alone && (len(f.order) == 0 || !f.order[0].WatchesKubelet):
				t.Errorf("as the only controller: %v, orders %+v", err, f.order)
			case !alone && (!errors.Is(err, ErrHandOver) || len(f.order) > 0):
				t.Errorf("beside another controller: %v, orders %+v", err, f.order)
			}
		})
	}
}

// A voter that was healthy at the decision may be down when the order is given.
func TestLoopRestartsNobodyOnAnOldLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2), k3s: true, unspared: errors.New("h3 does not answer")}
		time.AfterFunc(window+whole+10*period, func() {
			f.do(func() {
				f.request = &membership.Request{Regrade: "h2", To: fitness.EtcdOnly, By: "anna", At: time.Now()}
			})
		})
		err := f.run(t, membership.Active, "h1")
		if f.open == nil || f.open.Regrade != "h2" ||
			slices.ContainsFunc(f.order, func(o membership.Order) bool { return o.Verb == membership.Regrade }) {
			t.Errorf("%v, operation %+v, orders %+v", err, f.open, f.order)
		}
	})
}

// While a request for a number of voters waits, it stays, and the Lease is free. It goes when
// there are as many voters, or when there cannot be.
func TestLoopKeepsATarget(t *testing.T) {
	for _, tc := range []struct {
		name        string
		target      int
		after       time.Duration // from the start
		left, begun bool
		taken       bool
	}{
		{"while windows fill it waits without a Lease", 5, window + whole - 10*period, true, false, false},
		{"it begins an operation and stays", 5, 2*window + whole + 20*period, true, true, true},
		{"as many as there are", 3, 2*window + whole + 20*period, false, false, true},
		{"four cannot be", 4, 2*window + whole + 20*period, false, false, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &armed{testFleet: newTestFleet(period, 3, 2), target: tc.target}
				f.request = &membership.Request{Target: f.target, By: "anna", At: time.Now()}
				ctx, cancel := context.WithTimeout(t.Context(), tc.after)
				defer cancel()
				if err := f.runFor(ctx, membership.Active, "h1"); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("ended with %v", err)
				}
				if (f.request != nil) != tc.left || (f.open != nil) != tc.begun || (f.taken.Load() > 0) != tc.taken {
					t.Fatalf("request %+v, operation %+v, %d Leases", f.request, f.open, f.taken.Load())
				}
				if tc.begun && (f.open.Out != "" || f.open.In == "" || f.open.By != "anna" || f.open.InPeer != "https://"+f.open.In) {
					t.Errorf("%+v", f.open)
				}
			})
		})
	}
}

// A request that comes while an operation is open is refused. It is not kept for later.
func TestLoopRefusesARequestBesideAnOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2), open: &membership.Operation{ID: "op", Out: "h3", In: "h4", OutMember: "id-h3", By: "ben", ClusterID: "c1",
			MembersBefore: []string{"id-h1", "id-h2", "id-h3"}, Begun: time.Now(), Term: 7}}
		f.request = &membership.Request{Out: "h2", In: "h5", By: "anna", At: time.Now()}
		if err := f.run(t, membership.Active, "h1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if f.request != nil || f.open == nil || f.open.ID != "op" {
			t.Errorf("request %+v, operation %+v", f.request, f.open)
		}
	})
}

// After an act that was answered, the loop looks again at once. It does not repeat an act
// without effect before a pause.
func TestLoopKeepsItsPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2)}
		f.do(func() { f.slow["h3"] = time.Now() })
		if err := f.run(t, membership.Active, "h1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if f.open == nil {
			t.Fatal("no operation was begun")
		}
		since := time.Since(f.open.Begun)
		if n := len(f.order); n < 3 || n > int(since/period)+10 {
			t.Errorf("%d orders within %s, at a pace of %s", n, since, period)
		}
	})
}

// If the Lease cannot be asked for a moment, for instance while etcd elects a leader, it is not
// lost. The same holder continues the operation.
func TestLoopOutlastsAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &armed{testFleet: newTestFleet(period, 3, 2), unchecked: 5}
		f.do(func() { f.slow["h3"] = time.Now() })
		if err := f.run(t, membership.Active, "h1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if f.open == nil || f.taken.Load() != 1 {
			t.Errorf("the Lease was taken %d times, and the operation is %+v", f.taken.Load(), f.open)
		}
	})
}

// An order that is still being carried out, such as a long snapshot, has not failed.
func TestFailure(t *testing.T) {
	op, act := membership.Operation{ID: "op"}, membership.Act{Verb: membership.SaveSnapshot, Host: "h2"}
	for err, unknown := range map[error]bool{errors.New("no space left on device"): false, fmt.Errorf("%w: it goes on", ErrUnknown): true} {
		want := &membership.Failure{Operation: "op", Verb: membership.SaveSnapshot, Host: "h2", Error: err.Error(), Unknown: unknown}
		if got := describeFailure(op, act, err); !reflect.DeepEqual(got, want) {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
}
