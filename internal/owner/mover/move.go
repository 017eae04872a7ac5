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

	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
)

// Options are the operator's choices for Move.
type Options struct {
	// Config is the path of the settings file. Command is the running command line, for hints.
	Config, Command string
	Progress        fleet.Progress
	Direction       move.Direction
	// Undo asks to end the open move on the old datastore.
	Undo bool
	// Confirm makes the operator type the phrase. Only the CA's host asks.
	Confirm func(phrase string) error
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

// errMoved means that the last move has done what the command asks for.
var errMoved = errors.New("the move is complete")

// Move does this host's part in moving K3s's data to Suffrage's etcd, or back. All hosts of the fleet
// must call it. It continues an interrupted run. It returns the result, and a summary for people.
func Move(ctx context.Context, o Options) (*view.MoveResult, string, error) {
	if container.Inside() {
		return nil, "", errMoveWithContainers("this host")
	}
	s, _, err := machine.ReadSettingsAsRoot(o.Config, o.Command)
	if err != nil {
		return nil, "", err
	}
	list, self, listed := s.ListEntry()
	if !listed {
		return nil, "", config.Invalid(errors.New("nothing was changed: this host is in no fleet that init made\n  → First let all K3s servers join one: see docs/2-install/k3s.md"))
	}
	m := &mover{s: s, progress: o.Progress, finder: localk3s.NewFinder(), self: self, roster: list.Roster()}
	if err := errors.Join(unfinished.CheckNoRestore(m.s), os.MkdirAll(unfinished.MoveDir(m.s), 0o700), durable.Sync(filepath.Dir(unfinished.MoveDir(m.s)))); err != nil {
		return nil, "", err
	}
	unlock, err := machine.LockDirectory(unfinished.MoveDir(m.s))
	if err != nil {
		return nil, "", err
	}
	defer unlock()
	if m.run, err = m.newRun(o, list); err != nil {
		return nil, "", err
	}
	if !m.run.State.Open() && !o.Undo {
		if err := m.checkNoContainers(ctx); err != nil {
			return nil, "", err
		}
	}
	disconnect, err := m.connectCoordinator(ctx, list)
	if err != nil {
		return nil, "", err
	}
	decision, err := m.run.Move(ctx, o.Undo)
	if errors.Is(err, errMoved) {
		decision, err = move.Commit, nil
	}
	if err := errors.Join(err, disconnect()); err != nil {
		return nil, "", err
	}
	r := view.MoveResult{Host: m.s.Host, Undone: decision == move.Undo, Voters: m.plan().Voters, Kept: []string{}}
	if !r.Undone {
		r.Voters, r.Kept = slices.Sorted(maps.Keys(m.plan().Peers)), append(r.Kept, m.keptFiles()...)
	}
	summary := view.MoveSummary(o.Direction, r)
	switch {
	case r.Undone && !o.Undo:
		return nil, summary, errors.New("the move was undone with --undo")
	case !r.Undone && o.Undo:
		return nil, summary, errors.New("it was too late for --undo: K3s may have written to the new datastore\n  → For the way back, see docs/6-other/adopt.md")
	}
	return &r, summary, nil
}

// newRun prepares this host's part, with the stored state of its last move. It refuses if a move in the other
// direction is open.
func (m *mover) newRun(o Options, list *identity.List) (*move.Run, error) {
	r := &move.Run{
		Host: m.s.Host, Direction: o.Direction, Coordinator: list.Signer().Name,
		Inspect: m.gatherFacts, Script: m.script(o.Direction),
		Tell: func(line string) { m.progress.Printf("%s", view.Wrap(line, "")) },
		Confirm: func(p *move.Plan) error {
			m.progress.Printf("%s", view.MovePlan(p))
			return o.Confirm(p.Phrase())
		},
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
