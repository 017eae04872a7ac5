package mover

import (
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
	"suffrage/internal/show/view/dbview"
)

// Options are the operator's choices for Move.
type Options struct {
	// Config is the path of the settings file. Command is the running command line, for hints.
	Config    string
	Command   advice.Command
	Progress  fleet.Progress
	Direction move.Direction
	// Undo asks to end the open move on the old datastore.
	Undo bool
	// DryRun checks only this host. To hear the others, the CA would have to stop.
	DryRun bool
}

// mover is this host during a move of K3s's data. Package move has the protocol.
type mover struct {
	s        settings.Settings
	progress fleet.Progress
	finder   localk3s.Finder
	run      *move.Run
	client   *move.Client
	self     identity.RosterHost
	roster   *identity.Roster
}

func (m *mover) workDir(p *move.Plan) string { return filepath.Join(unfinished.MoveDir(m.s), p.ID) }

func (m *mover) plan() *move.Plan { return m.run.State.Plan }

func (m *mover) workFile(name string) string { return filepath.Join(m.workDir(m.plan()), name) }

// errMoved means that the command only has to tell how the last move ended.
var errMoved = errors.New("the move is complete")

// Move is this host's part in moving K3s's data to Suffrage's etcd, or back. All hosts of the fleet must run it, and
// only the CA's host needs a confirmation. It continues an interrupted run. It needs no client and no state. Close it.
type Move struct {
	Options

	// opened stays connected until Close, because the other hosts wait while the operator reads the plan.
	opened  *mover
	closers []func() error
}

// Prepare checks this host. On the CA's host it also waits for all others, and the CA is stopped until Close.
func (a *Move) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[dbview.MoveResult], err error) {
	if a.opened == nil {
		if err := a.openHost(ctx); err != nil {
			return p, nil, err
		}
	}
	m := a.opened
	plan, err := m.proposePlan(ctx, a.Options)
	complete := errors.Is(err, errMoved)
	if err != nil && !complete {
		return p, nil, err
	}
	upcoming := *m.run
	if !complete && !upcoming.State.Open() {
		upcoming.State = move.State{} // the stored one is that of the last move
	}
	p.Steps, err = action.ListSteps(ctx, m.s.Host, m.newProcedure(&upcoming, a.Undo))
	if plan != nil {
		p.Report, p.Phrase = dbview.MovePlan(plan)+"\n"+m.readPauseNote(ctx), plan.Phrase()
		p.Digest = action.Digest(plan.From, plan.Hosts, plan.Servers, plan.Voters, plan.Peers, p.Steps)
	}
	return p, func() (r dbview.MoveResult, err error) {
		if a.DryRun {
			return r, errors.New("a dry run moves nothing")
		}
		if !complete {
			err = m.run.Begin(ctx, plan)
		}
		if err == nil {
			err = m.runProcedure(ctx, a.Undo)
		}
		if err = errors.Join(err, a.Close()); err != nil {
			return r, err
		}
		return m.describeResult(), nil
	}, err
}

// Close ends the connections. It starts the CA again, unless the move is open.
func (a *Move) Close() (err error) {
	for _, closer := range slices.Backward(a.closers) {
		err = errors.Join(err, closer())
	}
	a.opened, a.closers = nil, nil
	return err
}

// CheckOutcome returns an error if the move has not ended in the way that this host's operator asked for.
func (a *Move) CheckOutcome(r dbview.MoveResult) error {
	switch {
	case r.Undone && !a.Undo:
		return errors.New("the move was undone with --undo")
	case !r.Undone && a.Undo:
		return errors.New("it was too late for --undo: K3s may have written to the new datastore\n  → For the way back, see docs/6-other/adopt.md")
	}
	return nil
}

// openHost reads this host and its last move, and connects to the coordinator.
func (a *Move) openHost(ctx context.Context) error {
	if container.Inside() {
		return errMoveWithContainers("this host")
	}
	s, _, err := machine.ReadSettingsAsRoot(a.Config, a.Command)
	if err != nil {
		return err
	}
	list, self, listed := s.ListEntry()
	if !listed {
		return config.Invalid(errors.New("nothing was changed: this host is in no fleet that init made\n  → First let all K3s servers join one: see docs/2-install/k3s.md"))
	}
	m := &mover{s: s, progress: a.Progress, finder: localk3s.NewFinder(), self: self, roster: list.Roster()}
	if err := unfinished.CheckNoRestore(s); err != nil {
		return err
	}
	if !a.DryRun {
		dir := unfinished.MoveDir(s)
		if err := errors.Join(os.MkdirAll(dir, 0o700), durable.Sync(filepath.Dir(dir))); err != nil {
			return err
		}
	}
	if m.run, err = m.newRun(a.Options, list); err != nil {
		return err
	}
	if !m.run.State.Open() && !a.Undo {
		if err := m.checkNoContainers(ctx); err != nil {
			return err
		}
	}
	if !a.DryRun {
		disconnect, err := m.connectCoordinator(ctx, list)
		if err != nil {
			return err
		}
		a.closers = append(a.closers, disconnect)
	}
	a.opened = m
	return nil
}

// proposePlan returns the plan that the operator has to confirm on this host, or nil.
func (m *mover) proposePlan(ctx context.Context, o Options) (*move.Plan, error) {
	last := m.run.State
	beginsAnew := last.Decision == move.Undo && !o.Undo
	if last.Finished && last.Plan.Direction == o.Direction && !beginsAnew &&
		durable.Exists(unfinished.Journal(m.s).File(unfinished.MoveName)) {
		return nil, errMoved // the last run was interrupted before it could say so
	}
	return m.run.Propose(ctx, o.Undo)
}

// readPauseNote mentions a pause of the fleet. The plan has just read etcd, so it ignores errors.
func (m *mover) readPauseNote(ctx context.Context) string {
	f, err := fleet.Open(m.s.Path, nil)
	if err != nil {
		return ""
	}
	defer f.Close()
	return action.ReadPauseNote(ctx, f)
}

func (m *mover) newProcedure(r *move.Run, undo bool) procedure.Procedure {
	p := procedure.Procedure{
		Name: unfinished.MoveName, Resume: r.Direction.Command(),
		Journal: unfinished.Journal(m.s), Progress: r.Tell, Steps: r.Steps(undo),
	}
	if undo {
		p.Resume = r.Direction.UndoCommand()
	}
	p.Resume = unfinished.WithConfig(p.Resume, m.s.Path)
	return p
}

// runProcedure runs the steps. Before the decision its error also names the way back.
func (m *mover) runProcedure(ctx context.Context, undo bool) error {
	err := m.newProcedure(m.run, undo).Run(ctx)
	if err != nil && !undo && m.run.State.Decision == "" {
		return advice.Errorf("%w\n  → To go back: %s", err, unfinished.WithConfig(m.run.Direction.UndoCommand(), m.s.Path))
	}
	return err
}

func (m *mover) describeResult() dbview.MoveResult {
	r := dbview.MoveResult{Host: m.s.Host, Undone: m.run.State.Decision == move.Undo, Voters: m.plan().Voters, Kept: []string{}}
	if !r.Undone {
		r.Voters, r.Kept = slices.Sorted(maps.Keys(m.plan().Peers)), append(r.Kept, m.keptFiles()...)
	}
	return r
}

// newRun prepares this host's part, with the stored state of its last move. It refuses if a move in the other
// direction is open.
func (m *mover) newRun(o Options, list *identity.List) (*move.Run, error) {
	r := &move.Run{
		Host: m.s.Host, Direction: o.Direction, Coordinator: list.Signer().Name,
		Inspect: m.gatherFacts, Script: m.newScript(o.Direction),
		Tell: func(line string) { m.progress.Printf("%s", view.Wrap(line, "")) },
		Save: func(s move.State) error {
			if err := os.MkdirAll(m.workDir(s.Plan), 0o700); err != nil {
				return err
			}
			return machine.WriteJSON(unfinished.MoveFile(m.s), s)
		},
	}
	for _, h := range list.Hosts {
		r.Hosts = append(r.Hosts, h.Name)
	}
	if err := machine.ReadJSON(unfinished.MoveFile(m.s), &r.State); err != nil {
		return nil, err
	}
	r.State.NameCountedSteps(countedPrepare, countedCommit, countedUndo)
	if r.State.Open() && r.State.Plan.Direction != o.Direction {
		return nil, unfinished.CheckNoMove(m.s)
	}
	return r, nil
}

// connectCoordinator connects to the coordinator. On the CA's host it starts the coordinator at the CA's port, which
// all hosts can reach. The CA is off until the move ends, so the host list stays as it is.
func (m *mover) connectCoordinator(ctx context.Context, list *identity.List) (disconnect func() error, err error) {
	key, err := identity.LoadKey(m.s.KeyFile())
	if err != nil {
		return nil, err
	}
	m.client = move.NewClient(key, list.Signer(), list.Authority.String())
	if m.run.Post = m.client.Post; list.Signer().Name != m.s.Host {
		return func() error { m.client.Close(); return nil }, nil
	}
	var record move.Record
	file := filepath.Join(unfinished.MoveDir(m.s), "decision.json")
	if err := machine.ReadJSON(file, &record); err != nil {
		return nil, err
	}
	board := move.NewBoard(record, func(r move.Record) error { return machine.WriteJSON(file, r) })
	restart := func() error {
		if m.run.State.Open() {
			return nil
		}
		return authority.Start(context.WithoutCancel(ctx))
	}
	if err := authority.Stop(ctx); err != nil {
		return nil, errors.Join(err, restart())
	}
	l, err := net.Listen("tcp", list.Authority.String())
	if err != nil {
		return nil, errors.Join(err, restart())
	}
	serving, stop := context.WithCancel(ctx)
	var server sync.WaitGroup
	server.Go(func() {
		if err := (move.Server{Board: board, Key: key, Roster: m.roster, Dir: m.workDir}).Serve(serving, l); err != nil {
			m.progress.Printf("The other hosts cannot reach this command: %v", err)
		}
	})
	m.run.Board, m.run.StopBoard = board, func() { stop(); server.Wait() }
	m.run.Post = func(_ context.Context, r move.Report) (move.View, error) { return board.Post(m.s.Host, r) }
	return func() error {
		m.client.Close()
		m.run.StopBoard()
		return restart()
	}, nil
}
