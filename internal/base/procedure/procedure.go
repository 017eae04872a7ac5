package procedure

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
)

// Step is one change that a procedure makes.
type Step struct {
	// Name is stored, so it never changes. It is unique in its procedure.
	Name string
	// Title is the step's line in a dry run and in the progress, such as "stop the services". A step that only
	// checks or waits may have none, and is then not shown.
	Title string
	// Details replace the title in a dry run.
	Details []string
	Do      func(context.Context) error
	// Done reports whether the host shows the step's result, or does not need the step. It overrules the journal.
	// List calls it too, before the earlier steps have run.
	Done func(context.Context) (bool, error)
	// Always runs a step without Done in every run. Use it if a reboot undoes the step, or if later steps need
	// what it leaves in memory.
	Always bool
}

// Procedure is what one root command does on this host.
type Procedure struct {
	// Name names the entry in the journal, so it never changes.
	Name string
	// Resume is the command line that continues the procedure. Errors and status print it, so it has no secret.
	Resume  advice.Command
	Journal Journal
	Steps   []Step
	// Data points to what a later run needs, or is nil. Run stores it as JSON before the first step, and after each.
	Data any
	// Finished names steps that count as recorded, because an older version has stored them in a file of its own.
	Finished []string
	// Progress gets a line before each step. It may be nil.
	Progress func(line string)
}

// ErrEnd lets a step end its procedure early, and without an error.
var ErrEnd = errors.New("the remaining steps are not needed")

// Refuse marks a step's error as one that leaves nothing to continue. Run returns err itself, and removes the
// journal's entry unless an earlier run made it. Refuse(nil) is nil.
func Refuse(err error) error {
	if err == nil {
		return nil
	}
	return refusal{err}
}

type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// List returns the lines of a dry run: the steps that Run would do now. It changes nothing.
func (p Procedure) List(ctx context.Context) (lines []string, err error) {
	entry, _, err := p.loadEntry()
	if err != nil {
		return nil, err
	}
	for _, step := range p.Steps {
		switch done, err := step.isDone(ctx, entry); {
		case err != nil:
			return nil, err
		case done:
		case len(step.Details) > 0:
			lines = append(lines, step.Details...)
		case step.Title != "":
			lines = append(lines, step.Title)
		}
	}
	return lines, nil
}

// runningKey marks the context of a step. Its value stores the entry.
type runningKey struct{}

// SaveData stores the procedure's Data in the middle of a step. Call it before the step destroys their source.
func SaveData(ctx context.Context) error {
	save, running := ctx.Value(runningKey{}).(func() error)
	if !running {
		return errors.New("no procedure runs, so its data cannot be stored")
	}
	return save()
}

// Run does the steps that are not done, under the host's lock. The journal has an entry from before the first step
// until after the last. The error of a step says how to continue.
//
// A procedure that a step of another one runs is a part of that step. It has no entry and no progress of its own.
func (p Procedure) Run(ctx context.Context) error {
	if ctx.Value(runningKey{}) != nil {
		return p.RunAsPart(ctx)
	}
	ctx, unlock, err := p.Journal.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	entry, resumed, err := p.loadEntry()
	if err != nil {
		return err
	}
	save := func() error { return p.Journal.save(entry, p.Data) }
	if err := errors.Join(p.Journal.markRunning(p.Name), save()); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	err = p.runSteps(context.WithValue(ctx, runningKey{}, save), entry, save)
	refused, isRefusal := errors.AsType[refusal](err)
	switch {
	case err == nil:
		return p.Journal.Remove(p.Name)
	case !isRefusal:
		return advice.Errorf("%w\n  → To continue: %s", err, p.Resume)
	case !resumed:
		_ = p.Journal.Remove(p.Name) // the refusal matters more, and the next run removes the entry
	}
	return refused.error
}

// RunAsPart runs the steps as a part of another command: without the lock, the journal and progress.
func (p Procedure) RunAsPart(ctx context.Context) error {
	p.Progress = nil
	err := p.runSteps(ctx, &Entry{Done: slices.Clone(p.Finished)}, func() error { return nil })
	if refused, ok := errors.AsType[refusal](err); ok {
		return refused.error // the outer procedure may have changed something, so its entry must stay
	}
	return err
}

// loadEntry returns the entry of an interrupted run, or a new one.
func (p Procedure) loadEntry() (entry *Entry, resumed bool, err error) {
	if entry, err = p.Journal.Load(p.Name, nil); err != nil {
		return nil, false, err
	}
	if resumed = entry != nil; !resumed {
		entry = &Entry{Name: p.Name}
	}
	entry.Resume = p.Resume
	for _, name := range p.Finished {
		entry.markDone(name)
	}
	return entry, resumed, nil
}

// runSteps does each step that is not done, and then records it.
func (p Procedure) runSteps(ctx context.Context, entry *Entry, save func() error) error {
	for i, step := range p.Steps {
		if done, err := step.isDone(ctx, entry); err != nil {
			return err
		} else if done {
			continue
		}
		if step.Title != "" && p.Progress != nil {
			p.Progress(fmt.Sprintf("%d/%d %s", countTitles(p.Steps[:i+1]), countTitles(p.Steps), step.Title))
		}
		CrashPoint(ctx, "before "+step.Name)
		err := step.Do(ctx)
		CrashPoint(ctx, "after "+step.Name)
		if errors.Is(err, ErrEnd) {
			return nil
		} else if err != nil {
			return err
		}
		entry.markDone(step.Name)
		if err := save(); err != nil {
			return err
		}
	}
	CrashPoint(ctx, "at the end")
	return nil
}

func (s Step) isDone(ctx context.Context, entry *Entry) (bool, error) {
	if s.Done != nil {
		return s.Done(ctx)
	}
	return !s.Always && slices.Contains(entry.Done, s.Name), nil
}

func countTitles(steps []Step) (n int) {
	for _, step := range steps {
		if step.Title != "" {
			n++
		}
	}
	return n
}

type crashKey struct{}

// WithCrashPoints returns a context in which each CrashPoint calls reached. Only tests use it.
func WithCrashPoints(ctx context.Context, reached func(point string)) context.Context {
	return context.WithValue(ctx, crashKey{}, reached)
}

// CrashPoint names a place where a test kills the procedure. Run has one before and after every step. A step may
// add more, in the goroutine that runs it.
func CrashPoint(ctx context.Context, point string) {
	if reached, ok := ctx.Value(crashKey{}).(func(string)); ok {
		reached(point)
	}
}
