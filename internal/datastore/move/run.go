package move

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/datastore/offline"
)

// State is what a host stores about its last move.
type State struct {
	Plan *Plan `json:"plan"`
	// Steps names the finished steps, so a version with other steps can continue the move.
	Steps []string `json:"steps,omitempty"`
	// Done counts the finished steps of Script.Prepare, and Ended those after the decision. Older versions
	// read and write only these.
	Done  int `json:"done"`
	Ended int `json:"ended"`
	// Log is set by the step that stops etcd.
	Log      offline.Position `json:"log,omitzero"`
	Decision Decision         `json:"decision,omitempty"`
	Finished bool             `json:"finished,omitempty"`
}

// Open reports whether a move has begun on this host, and has not finished.
func (s State) Open() bool { return s.Plan != nil && !s.Finished }

// NameCountedSteps sets Steps in the state of an older version. Its steps had the given order.
func (s *State) NameCountedSteps(prepare, commit, undo []string) {
	if len(s.Steps) >= s.Done+s.Ended {
		return
	}
	after := commit
	if s.Decision == Undo {
		after = undo
	}
	s.Steps = slices.Concat(prepare[:min(s.Done, len(prepare))], after[:min(s.Ended, len(after))])
}

// remaining returns those of the steps that are not finished.
func (s State) remaining(steps []Step) []Step {
	return slices.DeleteFunc(slices.Clone(steps), func(step Step) bool { return slices.Contains(s.Steps, step.Name) })
}

// Step is one step of a host.
type Step struct {
	// Name is stored, so it never changes.
	Name string
	// Says is its line in the progress, and DryRun in a dry run.
	Says, DryRun string
	Do           func(context.Context) error
}

// Script is what a host does. All hosts have the same number of steps.
type Script struct {
	Prepare, Commit, Undo []Step
	// Finish follows Commit, when the coordinator has stopped listening.
	Finish []Step
}

// Run is the command on one host.
type Run struct {
	Host      string
	Direction Direction
	// Coordinator is the host with the Board. Hosts are all hosts of the fleet.
	Coordinator string
	Hosts       []string
	// State is the stored one, and Save stores it.
	State State
	Save  func(State) error
	// Post sends a report to the coordinator. View is its newest answer.
	Post func(context.Context, Report) (View, error)
	View View
	// Board is nil on other hosts than the coordinator. StopBoard ends its listener.
	Board     *Board
	StopBoard func()
	// Inspect returns this host's facts, or why it cannot move.
	Inspect func(context.Context) (Facts, error)
	Script  Script
	Tell    func(line string)

	// hello has this host's facts, once it has inspected itself for a new move.
	hello Report
}

const (
	postEvery = 200 * time.Millisecond
	// tellAfter is how long a wait stays silent.
	tellAfter = 2 * time.Second
	// informTime is how long the coordinator waits for hosts that have not read the decision.
	informTime = 30 * time.Second
)

// checkHost refuses if this host can neither continue nor begin a move. It asks no other host.
func (r *Run) checkHost(ctx context.Context, undo bool) error {
	switch {
	case r.State.Open():
		return nil
	case undo && r.Host != r.Coordinator:
		return advice.Errorf("nothing was changed: no move is open on %s\n  → If other hosts wait, run on %s: %s", r.Host, r.Coordinator, r.Direction.UndoCommand())
	case undo:
		return fmt.Errorf("nothing was changed: no move is open on %s", r.Host)
	}
	facts, err := r.Inspect(ctx)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	r.hello = r.report()
	r.hello.Facts = &facts
	return nil
}

// Propose waits for all hosts, and returns the plan that the owner has to confirm. That is nil if a move is open, and
// on other hosts than the coordinator. A second call refuses if a host has stopped waiting.
func (r *Run) Propose(ctx context.Context, undo bool) (*Plan, error) {
	if r.State.Open() || r.Board == nil {
		return nil, r.checkHost(ctx, undo)
	}
	record := r.Board.Record()
	if record.Plan != nil && record.Decision == "" && record.Plan.ID != r.report().ID { // interrupted right after the confirmation
		if record.Plan.Direction != r.Direction {
			return nil, advice.Errorf("nothing was changed: another move is open\n  → To end it: %s", record.Plan.Direction.UndoCommand())
		}
		return nil, nil
	}
	if r.hello.Facts == nil {
		if err := r.gatherHosts(ctx, undo); err != nil {
			return nil, err
		}
	}
	if _, err := r.Board.Post(r.Host, r.hello); err != nil {
		return nil, err
	}
	facts, missing := r.Board.arrivals(r.Hosts)
	if len(missing) > 0 {
		return nil, advice.Errorf("nothing was changed: %s stopped answering\n  → Run there and here: %s", strings.Join(missing, ", "), r.Direction.Command())
	}
	plan, err := NewPlan(r.Direction, r.Host, facts)
	if err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	return plan, nil
}

// gatherHosts tells late hosts the last decision, inspects the coordinator, and waits for the facts of all hosts.
func (r *Run) gatherHosts(ctx context.Context, undo bool) error {
	r.inform(ctx)
	if err := r.checkHost(ctx, undo); err != nil {
		return err
	}
	err := r.await(ctx, r.hello, func(View) string {
		if _, missing := r.Board.arrivals(r.Hosts); len(missing) > 0 {
			return fmt.Sprintf("Waiting for %s. Run there: %s", strings.Join(missing, ", "), r.Direction.Command())
		}
		return ""
	})
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}

// Begin opens the move on this host, unless it is open. confirmed is what Propose has just returned. Other hosts than
// the coordinator wait for its plan.
func (r *Run) Begin(ctx context.Context, confirmed *Plan) error {
	if r.State.Open() {
		return nil
	}
	if confirmed != nil {
		if err := r.Board.open(confirmed); err != nil {
			return err
		}
	}
	if r.Board != nil {
		return r.store(State{Plan: r.Board.Record().Plan})
	}
	err := r.await(ctx, r.hello, func(v View) string {
		if v.Plan == nil || v.Plan.ID == r.hello.ID || v.Decision != "" || v.Plan.Direction != r.Direction {
			return "Waiting until you confirm the plan on " + r.Coordinator + "."
		}
		return ""
	})
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return r.store(State{Plan: r.View.Plan})
}

// doUnlessUndone cancels a step if the decision is Undo, because it may wait for hosts that have gone back.
func (r *Run) doUnlessUndone(parent context.Context, step Step, report Report) (undone bool, err error) {
	ctx, cancel := context.WithCancel(parent)
	isUndone := func(ctx context.Context) bool {
		v, err := r.Post(ctx, report)
		return err == nil && v.Plan != nil && v.Plan.ID == report.ID && v.Decision == Undo
	}
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for !undone && poll.Sleep(ctx, time.Second) {
			undone = isUndone(ctx)
		}
		cancel()
	})
	err = step.Do(ctx)
	cancel()
	watcher.Wait()
	return undone || err != nil && isUndone(parent), err
}

// describeBarrier returns "" if there is a decision, or if this host may begin its next step.
func (r *Run) describeBarrier(v View) string {
	if v.Plan == nil || v.Plan.ID != r.State.Plan.ID {
		return r.Coordinator + " does not know this move: see docs/6-other/adopt.md"
	}
	own := r.report()
	behind := slices.DeleteFunc(slices.Clone(v.Plan.Hosts), func(h string) bool {
		report, joined := v.Reports[h]
		return joined && report.Done >= own.Done
	})
	if v.Decision != "" || len(behind) == 0 && !own.Prepared {
		return ""
	}
	return fmt.Sprintf("Waiting for %s. If the command has ended there, run it again.", strings.Join(behind, ", "))
}

// inform tells the coordinator that this host has the decision. The coordinator itself waits for all
// hosts. Both give up, because a host can ask later.
func (r *Run) inform(ctx context.Context) {
	if r.Board == nil {
		ctx, cancel := context.WithTimeout(ctx, tellAfter)
		defer cancel()
		_ = poll.Until(ctx, postEvery, func() error {
			_, err := r.Post(ctx, r.report())
			return err
		})
		return
	}
	ctx, cancel := context.WithTimeout(ctx, informTime)
	defer cancel()
	err := r.await(ctx, r.report(), func(v View) string {
		if hosts := v.Uninformed(); len(hosts) > 0 {
			return "Waiting until the decision reaches " + strings.Join(hosts, ", ") + "."
		}
		return ""
	})
	if record := r.Board.Record(); err != nil && record.Plan != nil {
		command := record.Plan.Direction.Command()
		if record.Decision == Undo {
			command = record.Plan.Direction.UndoCommand()
		}
		r.Tell(fmt.Sprintf("If the move is still open on %s, run there and here at the same time: %s", strings.Join(record.Uninformed(), ", "), command))
	}
}

// await sends a report until waits returns "" for the answer.
func (r *Run) await(ctx context.Context, report Report, waits func(View) string) error {
	for began, told := time.Now(), ""; ; {
		why := fmt.Sprintf("Waiting for %s. Run there: %s", r.Coordinator, r.Direction.Command())
		v, err := r.Post(ctx, report)
		if err == nil {
			if r.View, why = v, waits(v); why == "" {
				return nil
			}
		} else if r.Board != nil && ctx.Err() == nil {
			return err
		}
		if why != told && time.Since(began) > tellAfter {
			r.Tell(why)
			told = why
		}
		if !poll.Sleep(ctx, postEvery) {
			return errors.Join(errors.New("stopped while waiting"), err)
		}
	}
}

func (r *Run) report() Report {
	s := r.State
	if s.Plan == nil {
		return Report{}
	}
	left := len(s.remaining(r.Script.Prepare))
	return Report{ID: s.Plan.ID, Done: len(r.Script.Prepare) - left, Prepared: left == 0, Log: s.Log, Decision: s.Decision}
}

func (r *Run) store(next State) error {
	if err := r.Save(next); err != nil {
		return err
	}
	r.State = next
	return nil
}
