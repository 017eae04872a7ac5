package unfinished

import (
	"errors"
	"io/fs"
	"path/filepath"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/procedure"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
)

// MoveName names a move in the journal.
const MoveName = "move"

// MoveDir is root's directory for moves. It has the last one's state, and a folder for its files.
func MoveDir(s settings.Settings) string { return s.Data + "-move" }

// MoveFile returns the path of this host's state in its last move.
func MoveFile(s settings.Settings) string { return filepath.Join(MoveDir(s), "state.json") }

// CheckNoMoveAt is CheckNoMove for a settings file.
func CheckNoMoveAt(path string) error {
	s, err := settings.Load(path)
	if err != nil {
		return err
	}
	return CheckNoMove(s)
}

// CheckNoMove keeps other commands from changing a host in the middle of a move.
func CheckNoMove(s settings.Settings) error {
	var state move.State
	if err := machine.ReadJSON(MoveFile(s), &state); err != nil && !errors.Is(err, fs.ErrPermission) { // a dry run needs no root
		return err
	}
	if !state.Open() {
		return nil
	}
	return advice.Errorf("nothing was changed: a move of K3s's data is open on %s\n  → To continue it: %s\n  → To go back: %s",
		s.Host, state.Plan.Direction.Command(), state.Plan.Direction.UndoCommand())
}

// IsMoveDecided reports whether this host knows how its last move ends.
func IsMoveDecided(s settings.Settings) bool {
	var state move.State
	return machine.ReadJSON(MoveFile(s), &state) == nil && state.Decision != ""
}

// applyMoveState corrects the interrupted entries by the state of the last move. Older versions write no entry, and
// another host may have undone the move.
func applyMoveState(s settings.Settings, entries []procedure.Entry) []procedure.Entry {
	var state move.State
	if machine.ReadJSON(MoveFile(s), &state) != nil || state.Plan == nil {
		return entries
	}
	if state.Open() && !durable.Exists(Journal(s).File(MoveName)) {
		entries = append(entries, procedure.Entry{Name: MoveName, Resume: WithConfig(state.Plan.Direction.Command(), s.Path)})
	}
	for i, entry := range entries {
		if entry.Name == MoveName && state.Decision == move.Undo {
			entries[i].Resume = WithConfig(state.Plan.Direction.UndoCommand(), s.Path)
		}
	}
	return entries
}
