// Package offline makes snapshots of datastores whose servers have stopped. It works on copies, opens no
// listener, and never changes the original.
package offline

import (
	"cmp"
	"fmt"
	"path/filepath"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Position is the last entry of a member's Raft log.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Compare orders logs as Raft's elections do. The greater one is more recent.
func (p Position) Compare(o Position) int {
	return cmp.Or(cmp.Compare(p.Term, o.Term), cmp.Compare(p.Index, o.Index))
}

// newSilentLogger returns a logger that prints nothing. It makes etcd panic instead of ending the
// process.
func newSilentLogger() *zap.Logger {
	return zap.NewNop().WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic))
}

// recoverAsError turns a panic of etcd into an error. Call it with defer.
func recoverAsError(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("etcd: %v", r)
	}
}

// walDir returns the directory of a member's Raft log.
func walDir(dataDir string) string { return filepath.Join(dataDir, "member", "wal") }

// findLogStart returns the newest snapshot marker in a member's log. etcd begins to read the log there.
func findLogStart(dataDir string) (*walpb.Snapshot, error) {
	all, err := wal.ValidSnapshotEntries(newSilentLogger(), walDir(dataDir))
	if err != nil || len(all) == 0 {
		return &walpb.Snapshot{}, err
	}
	return all[len(all)-1], nil
}

// LastEntry reads the end of the log in a stopped member's data directory.
func LastEntry(dataDir string) (p Position, err error) {
	defer recoverAsError(&err)
	from, err := findLogStart(dataDir)
	if err != nil {
		return p, fmt.Errorf("read etcd's log in %s: %w", dataDir, err)
	}
	w, err := wal.OpenForRead(newSilentLogger(), walDir(dataDir), from)
	if err != nil {
		return p, fmt.Errorf("read etcd's log in %s: %w", dataDir, err)
	}
	defer w.Close()
	_, _, entries, err := w.ReadAll()
	if err != nil {
		return p, fmt.Errorf("read etcd's log in %s: %w", dataDir, err)
	}
	if n := len(entries); n > 0 {
		return Position{entries[n-1].GetTerm(), entries[n-1].GetIndex()}, nil
	}
	return Position{from.GetTerm(), from.GetIndex()}, nil
}
