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
	Says string
	Do   func(context.Context) error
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
	// Confirm shows the plan, and has it confirmed. Only the coordinator calls it.
	Confirm func(*Plan) error
	Script  Script
	Tell    func(line string)
}

const (
	postEvery = 200 * time.Millisecond
	// tellAfter is how long a wait stays silent.
	tellAfter = 2 * time.Second
	// informTime is how long the coordinator waits for hosts that have not read the decision.
	informTime = 30 * time.Second
)

// Move begins or continues a move, and returns how it ended. With undo it asks for Undo.
func (r *Run) Move(ctx context.Context, undo bool) (Decision, error) {
	if !r.State.Open() {
		if err := r.begin(ctx, undo); err != nil {
			return "", err
		}
	}
	if r.State.Decision == "" {
		if err := r.decide(ctx, undo); err != nil {
			return "", advice.Errorf("%w\n  → To continue: %s\n  → To go back: %s", err, r.Direction.Command(), r.Direction.UndoCommand())
		}
	}
	if err := r.end(ctx); err != nil {
		return "", advice.Errorf("%w\n  → To continue: %s", err, r.Direction.Command())
	}
	return r.State.Decision, nil
}

// begin waits for a confirmed plan, and stores it.
func (r *Run) begin(ctx context.Context, undo bool) error {
	if r.Board != nil {
		record := r.Board.Record()
		if record.Plan != nil && record.Decision == "" && record.Plan.ID != r.report().ID { // interrupted right after the confirmation
			if record.Plan.Direction != r.Direction {
				return advice.Errorf("nothing was changed: another move is open\n  → To end it: %s", record.Plan.Direction.UndoCommand())
			}
			return r.store(State{Plan: record.Plan})
		}
		r.inform(ctx)
	}
	if undo {
		if r.Board == nil {
			return advice.Errorf("nothing was changed: no move is open on %s\n  → If other hosts wait, run on %s: %s", r.Host, r.Coordinator, r.Direction.UndoCommand())
		}
		return fmt.Errorf("nothing was changed: no move is open on %s", r.Host)
	}
	facts, err := r.Inspect(ctx)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	hello := r.report()
	hello.Facts = &facts
	if r.Board != nil {
		if err := r.propose(ctx, hello); err != nil {
			return err
		}
		return r.store(State{Plan: r.Board.Record().Plan})
	}
	err = r.await(ctx, hello, func(v View) string {
		if v.Plan == nil || v.Plan.ID == hello.ID || v.Decision != "" || v.Plan.Direction != r.Direction {
			return "Waiting until you confirm the plan on " + r.Coordinator + "."
		}
		return ""
	})
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return r.store(State{Plan: r.View.Plan})
}

// propose waits for all hosts, and opens a move if the owner confirms it.
func (r *Run) propose(ctx context.Context, hello Report) error {
	var facts []Facts
	var missing []string
	err := r.await(ctx, hello, func(View) string {
		if facts, missing = r.Board.arrivals(r.Hosts); len(missing) > 0 {
			return fmt.Sprintf("Waiting for %s. Run there: %s", strings.Join(missing, ", "), r.Direction.Command())
		}
		return ""
	})
	var plan *Plan
	if err == nil {
		plan, err = NewPlan(r.Direction, r.Host, facts)
	}
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := r.Confirm(plan); err != nil {
		return err
	}
	if _, err := r.Board.Post(r.Host, hello); err != nil {
		return err
	}
	if _, missing := r.Board.arrivals(r.Hosts); len(missing) > 0 { // the confirmation may have taken long
		return advice.Errorf("nothing was changed: %s stopped answering\n  → Run there and here: %s", strings.Join(missing, ", "), r.Direction.Command())
	}
	return r.Board.open(plan)
}

// decide runs the steps before the decision, and stores that.
func (r *Run) decide(ctx context.Context, undo bool) error {
	for {
		next, report := r.State, r.report()
		if report.WantsUndo = undo; undo && !report.Prepared {
			_, _ = r.Post(ctx, report) // inform repeats it
			next.Decision = Undo
			return r.store(next)
		}
		if err := r.await(ctx, report, r.describeBarrier); err != nil {
			return err
		}
		if next.Decision = r.View.Decision; next.Decision != "" {
			return r.store(next)
		}
		step := next.remaining(r.Script.Prepare)[0]
		r.Tell(fmt.Sprintf("%d/%d %s", report.Done+1, len(r.Script.Prepare), step.Says))
		undone, err := r.doUnlessUndone(ctx, step, report)
		switch next = r.State; { // the step may have set Log
		case undone:
			next.Decision = Undo
			return r.store(next)
		case err != nil:
			return fmt.Errorf("the move is not complete on %s: %w", r.Host, err)
		}
		next.Steps, next.Done = append(slices.Clone(next.Steps), step.Name), report.Done+1
		if err := r.store(next); err != nil {
			return err
		}
	}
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

// end runs the steps after the decision.
func (r *Run) end(ctx context.Context) error {
	steps, finish := r.Script.Commit, r.Script.Finish
	if r.State.Decision == Undo {
		steps, finish = r.Script.Undo, nil
	}
	if err := r.runSteps(ctx, steps); err != nil {
		return err
	}
	r.inform(ctx)
	if r.Board != nil {
		r.StopBoard()
	}
	if err := r.runSteps(ctx, finish); err != nil {
		return err
	}
	next := r.State
	next.Finished = true
	return r.store(next)
}

// runSteps runs those steps that are not finished.
func (r *Run) runSteps(ctx context.Context, steps []Step) error {
	for _, step := range r.State.remaining(steps) {
		r.Tell(step.Says)
		if err := step.Do(ctx); err != nil {
			return fmt.Errorf("the move is not complete on %s: %w", r.Host, err)
		}
		next := r.State
		next.Steps, next.Ended = append(slices.Clone(next.Steps), step.Name), next.Ended+1
		if err := r.store(next); err != nil {
			return err
		}
	}
	return nil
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
