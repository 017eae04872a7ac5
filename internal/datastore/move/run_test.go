package move

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/base/procedure"
	"suffrage/internal/datastore/offline"
)

var names = []string{"h1", "h2", "h3"}

// prepareSteps is the length of the test's Script.Prepare. The protocol treats all steps alike.
const prepareSteps = 3

var errKilled = errors.New("killed")

// world is three hosts with their disks. h1 coordinates.
type world struct {
	t *testing.T
	// The command on victim is killed at its killAt-th point: before or after a step or a write.
	victim string
	killAt int

	mu     sync.Mutex
	points int
	states map[string]State
	record Record
	board  *Board // nil while h1's command does not listen
	// ran are the steps that each host has completed.
	ran map[string][]string
}

func newWorld(t *testing.T, victim string, killAt int) *world {
	return &world{t: t, victim: victim, killAt: killAt, states: map[string]State{}, ran: map[string][]string{}}
}

// atomically runs do between two points at which a command can be killed. Nothing works after that.
func (w *world) atomically(host string, dead *bool, do func()) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	point := func() bool {
		if host == w.victim && !*dead {
			w.points++
			*dead = w.points == w.killAt
		}
		return *dead
	}
	if point() {
		return errKilled
	}
	if do(); point() {
		return errKilled
	}
	return nil
}

// check fails the test if a host may not run this step now.
func (w *world) check(host, step string) {
	for _, other := range names {
		has := func(step string) bool { return slices.Contains(w.ran[other], step) }
		var n int
		_, _ = fmt.Sscanf(step, "prepare %d", &n)
		switch {
		case n > 1 && !has(fmt.Sprint("prepare ", n-1)):
			w.t.Errorf("%s begins %s, and %s has only %q", host, step, other, w.ran[other])
		case step == "commit" && (has("undo") || !has(fmt.Sprint("prepare ", prepareSteps))), step == "undo" && has("commit"):
			w.t.Errorf("%s runs %s, and %s has %q", host, step, other, w.ran[other])
		case other == host && n > 0 && (has("commit") || has("undo")):
			w.t.Errorf("%s runs %s after the decision", host, step)
		}
	}
}

// command is one run on a host.
func (w *world) command(ctx context.Context, host string, undo bool) (Decision, error) {
	dead := false
	steps := func(names ...string) (all []Step) {
		for _, name := range names {
			all = append(all, Step{Name: name, Do: func(context.Context) error {
				return w.atomically(host, &dead, func() { w.check(host, name); w.ran[host] = append(w.ran[host], name) })
			}})
		}
		return all
	}
	w.mu.Lock()
	r := &Run{
		Host: host, Direction: Adopt, Coordinator: "h1", Hosts: names, State: w.states[host], Tell: func(string) {},
		Save:    func(s State) error { return w.atomically(host, &dead, func() { w.states[host] = s }) },
		Inspect: func(context.Context) (Facts, error) { return server(host), nil },
		Script:  Script{Prepare: steps("prepare 1", "prepare 2", "prepare 3"), Commit: steps("commit"), Undo: steps("undo"), Finish: steps("finish")},
		Post: func(_ context.Context, r Report) (View, error) {
			w.mu.Lock()
			board, gone := w.board, dead
			w.mu.Unlock()
			if board == nil || gone {
				return View{}, errors.New("no answer")
			}
			return board.Post(host, r)
		},
	}
	if host == "h1" {
		r.Board = NewBoard(w.record, func(r Record) error { return w.atomically(host, &dead, func() { w.record = r }) })
		r.StopBoard = func() { w.mu.Lock(); defer w.mu.Unlock(); w.board = nil }
		w.board = r.Board
		defer r.StopBoard()
	}
	w.mu.Unlock()
	return runMove(ctx, r, undo)
}

// runMove does what the command does, with an owner who confirms at once.
func runMove(ctx context.Context, r *Run, undo bool) (Decision, error) {
	plan, err := r.Propose(ctx, undo)
	if err == nil {
		err = r.Begin(ctx, plan)
	}
	if err == nil {
		err = procedure.Procedure{Steps: r.Steps(undo)}.RunAsPart(ctx)
	}
	return r.State.Decision, err
}

func TestHostLeavesDuringTheQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		board := NewBoard(Record{}, func(Record) error { return nil })
		r := &Run{
			Host: "h1", Direction: Adopt, Hosts: names, Board: board,
			Post:    func(_ context.Context, r Report) (View, error) { return board.Post("h1", r) },
			Inspect: func(context.Context) (Facts, error) { return server("h1"), nil },
		}
		for _, host := range names[1:] {
			_, _ = board.Post(host, Report{Facts: new(server(host))})
		}
		if plan, err := r.Propose(t.Context(), false); plan == nil || board.Record().Plan != nil {
			t.Fatalf("it proposes %v, and has stored %v: %v", plan, board.Record(), err)
		}
		time.Sleep(silentAfter)
		if _, err := r.Propose(t.Context(), false); err == nil || !strings.Contains(err.Error(), "h2, h3 stopped answering") {
			t.Errorf("after the answer: %v", err)
		}
	})
}

func server(host string) Facts {
	return Facts{Host: host, Direction: Adopt, Store: Embedded, Members: names, Peer: "https://" + host, Addresses: []string{host}, APIServers: names}
}

// play runs the command on all hosts. The owner runs a killed one again after a pause, and then repeats
// it wherever the move is open.
func (w *world) play(pause time.Duration, undo bool) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Minute)
	defer cancel()
	var all sync.WaitGroup
	for _, host := range names {
		all.Go(func() {
			if _, err := w.command(ctx, host, false); err != nil && ctx.Err() == nil {
				time.Sleep(pause)
				w.mu.Lock()
				finished := w.states[host].Finished
				w.mu.Unlock()
				if !finished {
					_, _ = w.command(ctx, host, undo)
				}
			}
		})
	}
	all.Wait()
	ctx, cancel = context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	for _, host := range slices.DeleteFunc(slices.Clone(names), func(h string) bool { return h != "h1" && !w.states[h].Open() }) {
		all.Go(func() { _, _ = w.command(ctx, host, true) })
	}
	all.Wait()
}

// TestInterruptions kills a command before and after each step and each write. The owner continues or
// undoes, at once or after the others have stopped waiting. All hosts end in the same way.
func TestInterruptions(t *testing.T) {
	for _, victim := range names[:2] {
		for killAt, reached := 1, true; reached; killAt++ {
			for _, undo := range []bool{false, true} {
				for _, pause := range []time.Duration{time.Second, 2 * informTime} {
					synctest.Test(t, func(t *testing.T) {
						w := newWorld(t, victim, killAt)
						w.play(pause, undo)
						reached = w.points >= killAt
						for _, host := range names {
							s := w.states[host]
							if s.Open() || s.Plan != nil && s.Decision != w.record.Decision || !undo && s.Decision != Commit ||
								s.Decision == Commit && !slices.Contains(w.ran[host], "finish") || s.Decision != Commit && w.record.Decision == Commit {
								t.Errorf("%s killed at point %d for %s, undo %t: %s ends with %+v after %q; the decision is %q", victim, killAt, pause, undo, host, s, w.ran[host], w.record.Decision)
							}
						}
					})
				}
			}
		}
	}
}

func TestNothingBeginsWithoutAllHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "", 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var all sync.WaitGroup
		for _, host := range names[:2] {
			all.Go(func() {
				if _, err := w.command(ctx, host, false); err == nil || !strings.HasPrefix(err.Error(), "nothing was changed") {
					t.Errorf("%s: %v", host, err)
				}
			})
		}
		if all.Wait(); len(w.states)+len(w.ran) > 0 || w.record.Plan != nil {
			t.Errorf("without h3: %v, %v, %v", w.states, w.ran, w.record)
		}
	})
}

// A host can have the CA again after another one has coordinated a move.
func TestOldDecisionStartsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "", 0)
		w.record = Record{Plan: &Plan{ID: "old", Direction: Adopt, Hosts: names}, Decision: Commit, Informed: names}
		w.states["h1"] = State{Plan: &Plan{ID: "new", Direction: Release}, Decision: Commit, Finished: true}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := w.command(ctx, "h1", false); err == nil || len(w.ran) > 0 {
			t.Errorf("h1 ran %v: %v", w.ran, err)
		}
	})
}

// The package can be upgraded in the middle of a move. The finished steps are then found by their names.
func TestAnotherVersionContinues(t *testing.T) {
	prepared := []string{"prepare 1", "prepare 2", "prepare 3"}
	for name, tc := range map[string]struct {
		stored State
		want   []string
	}{
		"a version with a step more":    {State{Steps: []string{"prepare 1", "gone", "prepare 2"}, Done: 3}, []string{"prepare 3", "commit", "finish"}},
		"counted before the decision":   {State{Done: 1}, []string{"prepare 2", "prepare 3", "commit", "finish"}},
		"counted after the decision":    {State{Done: 3, Ended: 1, Decision: Commit}, []string{"finish"}},
		"counted in an undo":            {State{Done: 2, Decision: Undo}, []string{"undo"}},
		"named, and then counted again": {State{Steps: prepared[:1], Done: 2}, []string{"prepare 3", "commit", "finish"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var ran []string
			steps := func(names ...string) (all []Step) {
				for _, name := range names {
					all = append(all, Step{Name: name, Do: func(context.Context) error { ran = append(ran, name); return nil }})
				}
				return all
			}
			tc.stored.Plan = &Plan{ID: "open", Direction: Adopt, Hosts: names[:1]}
			tc.stored.NameCountedSteps(prepared, []string{"commit", "finish"}, []string{"undo"})
			board := NewBoard(Record{Plan: tc.stored.Plan, Decision: tc.stored.Decision}, func(Record) error { return nil })
			r := &Run{
				Host: "h1", State: tc.stored, Board: board, StopBoard: func() {}, Tell: func(string) {}, Save: func(State) error { return nil },
				Post:   func(_ context.Context, r Report) (View, error) { return board.Post("h1", r) },
				Script: Script{Prepare: steps(prepared...), Commit: steps("commit"), Undo: steps("undo"), Finish: steps("finish")},
			}
			if _, err := runMove(t.Context(), r, false); err != nil || !slices.Equal(ran, tc.want) {
				t.Errorf("%s: ran %q (%v), want %q", name, ran, err, tc.want)
			}
		})
	}
}

func TestSourceHasTheMostRecentLog(t *testing.T) {
	v := View{Record{Plan: &Plan{Voters: names}}, map[string]Report{
		"h1": {Log: offline.Position{Term: 2, Index: 90}}, // longer, but of a deposed leader
		"h2": {Log: offline.Position{Term: 3, Index: 81}},
		"h3": {Log: offline.Position{Term: 3, Index: 80}},
	}}
	if got := v.Source(); got != "h2" {
		t.Errorf("the source is %s", got)
	}
}

func TestPlanRefuses(t *testing.T) {
	for want, change := range map[string]func(h []Facts){
		"the K3s server at h9 is not in the fleet": func(h []Facts) { h[0].APIServers = []string{"h1", "h9"} },
		"has members on h1, h2, h3, but":           func(h []Facts) { h[2].Members = nil },
		"h2 runs cluster release":                  func(h []Facts) { h[1].Direction = Release },
		"on h2 would be full at 1 MiB":             func(h []Facts) { h[0].Size, h[0].Quota, h[1].Quota = 1<<20, 2<<20, 1<<20 },
		"Install one version":                      func(h []Facts) { h[1].Software = "other" },
		"belongs to another cluster":               func(h []Facts) { h[1].Cluster = "other" },
		"K3s uses SQLite on h3":                    func(h []Facts) { h[2].Store = SQLite },
		"only one K3s can move":                    func(h []Facts) { h[0].Store, h[1].Store, h[2].Store = SQLite, SQLite, SQLite },
		"no host of the fleet runs a K3s server":   func(h []Facts) { h[0].Store, h[1].Store, h[2].Store = "", "", "" },
	} {
		hosts := []Facts{server("h1"), server("h2"), server("h3")}
		change(hosts)
		if _, err := NewPlan(Adopt, "h1", hosts); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestReleaseRefuses(t *testing.T) {
	for want, stores := range map[string][3]Store{
		"would get a vote, and there are 2":       {Endpoint, Endpoint, ""},
		"Run on h2: sudo suffrage authority take": {"", Endpoint, ""},
	} {
		hosts := []Facts{server("h1"), server("h2"), server("h3")}
		for i, store := range stores {
			hosts[i].Direction, hosts[i].Store, hosts[i].APIServers = Release, store, nil
		}
		if _, err := NewPlan(Release, "h1", hosts); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
