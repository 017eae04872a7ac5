package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"suffrage/internal/config"
	"suffrage/internal/container"
	"suffrage/internal/durable"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/move"
	"suffrage/internal/settings"
	"suffrage/internal/view"
)

// MoveOptions are the operator's choices for Move.
type MoveOptions struct {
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
	finder   k3sFinder
	run      *move.Run
	client   *move.Client
	self     identity.RosterHost
	roster   *identity.Roster
}

// moveDir is root's directory for moves. It has the last one's state, and a folder for its files.
func moveDir(s settings.Settings) string { return s.Data + "-move" }

func moveFile(s settings.Settings) string { return filepath.Join(moveDir(s), "state.json") }

func (m *mover) workDir(p *move.Plan) string { return filepath.Join(moveDir(m.s), p.ID) }

func (m *mover) plan() *move.Plan { return m.run.State.Plan }

func (m *mover) workFile(name string) string { return filepath.Join(m.workDir(m.plan()), name) }

// errMoved means that the last move has done what the command asks for.
var errMoved = errors.New("the move is complete")

// Move does this host's part in moving K3s's data to Suffrage's etcd, or back. All hosts of the fleet
// must call it. It continues an interrupted run. It returns the result, and a summary for people.
func Move(ctx context.Context, o MoveOptions) (*view.MoveResult, string, error) {
	if container.Inside() {
		return nil, "", errMoveWithContainers("this host")
	}
	s, _, err := readSettingsAsRoot(o.Config, o.Command)
	if err != nil {
		return nil, "", err
	}
	list, self, listed := s.ListEntry()
	if !listed {
		return nil, "", config.Invalid(errors.New("nothing was changed: this host is in no fleet that init made\n  → First let all K3s servers join one: see docs/2-install/k3s.md"))
	}
	m := &mover{s: s, progress: o.Progress, finder: newFinder(), self: self, roster: list.Roster()}
	if err := errors.Join(checkNoRestore(m.s), os.MkdirAll(moveDir(m.s), 0o700), durable.Sync(filepath.Dir(moveDir(m.s)))); err != nil {
		return nil, "", err
	}
	unlock, err := lockDirectory(moveDir(m.s))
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
	disconnect, err := m.connect(ctx, list)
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

func (m *mover) newRun(o MoveOptions, list *identity.List) (*move.Run, error) {
	r := &move.Run{
		Host: m.s.Host, Direction: o.Direction, Coordinator: list.Signer().Name,
		Inspect: m.inspect, Script: m.script(o.Direction),
		Tell: func(line string) { m.progress.Printf("%s", view.Wrap(line, "")) },
		Confirm: func(p *move.Plan) error {
			m.progress.Printf("%s", view.MovePlan(p))
			return o.Confirm(p.Phrase())
		},
		Save: func(s move.State) error {
			if err := os.MkdirAll(m.workDir(s.Plan), 0o700); err != nil {
				return err
			}
			return writeJSON(moveFile(m.s), s)
		},
	}
	for _, h := range list.Hosts {
		r.Hosts = append(r.Hosts, h.Name)
	}
	if err := readJSON(moveFile(m.s), &r.State); err != nil {
		return nil, err
	}
	r.State.NameCountedSteps(countedPrepare, countedCommit, countedUndo)
	if r.State.Open() && r.State.Plan.Direction != o.Direction {
		return nil, checkNoMove(m.s)
	}
	return r, nil
}

// connect reaches the coordinator. On the CA's host it is that, at the CA's port, which all hosts can reach.
// The CA is off until the move ends, so the host list stays as it is.
func (m *mover) connect(ctx context.Context, list *identity.List) (disconnect func() error, err error) {
	key, err := identity.LoadKey(m.s.KeyFile())
	if err != nil {
		return nil, err
	}
	m.client = move.NewClient(key, list.Signer(), list.Authority.String())
	if m.run.Post = m.client.Post; list.Signer().Name != m.s.Host {
		return func() error { m.client.Close(); return nil }, nil
	}
	var record move.Record
	file := filepath.Join(moveDir(m.s), "decision.json")
	if err := readJSON(file, &record); err != nil {
		return nil, err
	}
	board := move.NewBoard(record, func(r move.Record) error { return writeJSON(file, r) })
	restart := func() error {
		if m.run.State.Open() {
			return nil
		}
		return startAuthority(context.WithoutCancel(ctx))
	}
	if err := stopAuthority(ctx); err != nil {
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

// CheckNoMove is checkNoMove for a settings file.
func CheckNoMove(path string) error {
	s, err := settings.Load(path)
	if err != nil {
		return err
	}
	return checkNoMove(s)
}

// checkNoMove keeps other commands from changing a host in the middle of a move.
func checkNoMove(s settings.Settings) error {
	var state move.State
	if err := readJSON(moveFile(s), &state); err != nil && !errors.Is(err, fs.ErrPermission) { // a dry run needs no root
		return err
	}
	if !state.Open() {
		return nil
	}
	return fmt.Errorf("nothing was changed: a move of K3s's data is open on %s\n  → To continue it: %s\n  → To go back: %[2]s --undo", s.Host, state.Plan.Direction.Command())
}

// isMoveDecided reports whether this host knows how its last move ends.
func isMoveDecided(s settings.Settings) bool {
	var state move.State
	return readJSON(moveFile(s), &state) == nil && state.Decision != ""
}

// readJSON leaves the value as it is if the file does not exist.
func readJSON(path string, into any) error {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

func writeJSON(path string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, data, 0o600)
}
