package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/membership"
)

const (
	fenceFile  = "fence.json"
	startsFile = "starts.json"
)

// fenceRecord is the content of fenceFile. The file fences the host even if it is empty or damaged.
type fenceRecord struct {
	// Operation is empty where the member itself found that it was removed.
	Operation string    `json:"operation"`
	Term      uint64    `json:"term"`
	Member    string    `json:"member,omitempty"`
	At        time.Time `json:"at"`
	// Starts and UnitStarts count the starts before the fence, as the member and the unit saw them.
	Starts     int `json:"starts"`
	UnitStarts int `json:"unit_starts"`
	// Invocation identifies the unit's last start before the fence.
	Invocation string `json:"invocation,omitempty"`
	// Prepared marks the fence of a standby that has never been in a cluster.
	Prepared bool `json:"prepared,omitempty"`
	// Proven is when a start was tried and refused; zero before.
	Proven time.Time `json:"proven,omitzero"`
}

// startCount counts how often the member was started here.
type startCount struct {
	Count int `json:"count"`
}

// FencedError says which fence forbids a start. It wraps ErrFenced.
type FencedError struct {
	// Path is the file.
	Path string
	// Why says who set the fence, or why that is unknown.
	Why string
	// Prepared marks the fence of a standby that has never been in a cluster.
	Prepared bool
}

func (e *FencedError) Error() string {
	return fmt.Sprintf("%v: %s (%s); Suffrage lifts the fence when it gives this host a vote again", ErrFenced, e.Why, e.Path)
}

// Unwrap returns ErrFenced.
func (e *FencedError) Unwrap() error { return ErrFenced }

// Fenced returns a *FencedError if the host with this data directory must not start its member, and otherwise
// nil. A fence file that cannot be read counts as a fence.
func Fenced(data string) error {
	d := durable.Folder{Path: data}
	_, err := os.Lstat(d.PathOf(fenceFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	e := &FencedError{Path: d.PathOf(fenceFile)}
	var f fenceRecord
	if err == nil {
		_, err = d.ReadJSON(fenceFile, &f)
	}
	if err != nil {
		e.Why = err.Error()
		return e
	}
	at := f.At.UTC().Format(time.RFC3339)
	switch {
	case f.Operation != "":
		e.Why = fmt.Sprintf("by operation %s, term %d, at %s", f.Operation, f.Term, at)
	case f.Member != "":
		e.Why = fmt.Sprintf("its member %s was removed from the cluster, seen at %s", f.Member, at)
	case f.Prepared:
		e.Why, e.Prepared = "by suffrage standby prepare at "+at, true
	default:
		e.Why = "put up by hand"
	}
	return e
}

// Begin admits and counts a start of the member, or refuses it with a *FencedError or ErrUnfinished. The member
// calls it before it opens its datastore.
func Begin(ctx context.Context, data string) error {
	if err := Fenced(data); err != nil {
		return err // write nothing, because a fenced start may be retried for ever
	}
	if err := os.MkdirAll(data, 0o700); err != nil {
		return fmt.Errorf("host: make the data directory: %w", err)
	}
	d := durable.Folder{Path: data}
	unlock, err := lockStarts(ctx, d)
	if err != nil {
		return err
	}
	defer unlock()
	if err := Fenced(data); err != nil {
		return err
	}
	if err := checkFoundingComplete(d); err != nil {
		return err
	}
	var n startCount
	if _, err := d.ReadJSON(startsFile, &n); err != nil {
		return err
	}
	n.Count++
	return d.WriteJSON(startsFile, n)
}

// Started reports whether the member of this host was ever started.
func Started(data string) (bool, error) {
	var n startCount
	return durable.Folder{Path: data}.ReadJSON(startsFile, &n)
}

// fenceMember sets the fence, proves it by a start that must be refused, and records the proof.
func (s *Server) fenceMember(ctx context.Context, o Order) error {
	f, err := s.writeFence(ctx, o)
	if err != nil {
		return err
	}
	if err := s.proveFence(ctx); err != nil {
		return err
	}
	if !f.Proven.IsZero() {
		return nil // keep the first proof's counts, because they reveal a later start
	}
	unit, err := s.options.Unit.State(ctx)
	if err != nil {
		return newFailure(membership.FenceNotProven, "the fence is set, but systemd does not report what runs: %w", err)
	}
	f.UnitStarts, f.Invocation = unit.Starts, unit.Invocation
	f.Proven = time.Now().UTC()
	return s.files.WriteJSON(fenceFile, f)
}

// proveFence tries to start the unit, and fails unless the fence refuses that. If the member starts anyway, it
// stops it again.
func (s *Server) proveFence(ctx context.Context) error {
	before, err := s.options.Unit.State(ctx)
	if err != nil {
		return newFailure(membership.FenceNotProven, "the fence is set, but systemd does not report what runs: %w", err)
	}
	s.files.MarkCrashPoint("start", "unit")
	switch err := s.options.Unit.Start(ctx); {
	case err == nil && before.Running:
		return newFailure(membership.FenceNotProven, "the fence is set, but the unit did not refuse a start")
	case err == nil:
		return newFailure(membership.FenceNotProven, "the fence is set, but the unit started the member anyway (%w)",
			errors.Join(errors.New("it was stopped again"), s.options.Unit.Stop(ctx)))
	case !errors.Is(err, ErrFenced):
		return newFailure(membership.FenceNotProven, "the fence is set, but a test start failed for another reason: %w", err)
	}
	return nil
}

// writeFence writes the fence file, unless a proven one exists. It rewrites an unproven one, because its writer
// may have died before the file was on the disk.
func (s *Server) writeFence(ctx context.Context, o Order) (fenceRecord, error) {
	unlock, err := lockStarts(ctx, s.files)
	if err != nil {
		return fenceRecord{}, err
	}
	defer unlock()
	var f fenceRecord
	exists, err := s.files.ReadJSON(fenceFile, &f)
	if err != nil || exists && !f.Proven.IsZero() {
		return f, err
	}
	if !exists || f.Operation == "" { // a fence that no order set may lack the count of starts
		var starts startCount
		if _, err := s.files.ReadJSON(startsFile, &starts); err != nil {
			return f, err
		}
		f = fenceRecord{Operation: o.Operation, Term: o.Term, Member: o.Member, At: time.Now().UTC(), Starts: starts.Count}
	}
	if err := checkDeadline(ctx, Refused); err != nil {
		return f, err
	}
	return f, s.files.WriteJSON(fenceFile, f)
}

// liftFence removes the fence file, unless the order's deadline has passed.
func (s *Server) liftFence(ctx context.Context) error {
	unlock, err := lockStarts(ctx, s.files)
	if err != nil {
		return err
	}
	defer unlock()
	if err := checkDeadline(ctx, Failed); err != nil {
		return err
	}
	return s.files.Remove(fenceFile)
}

// unfenceMember lifts the fence. On a voter it also starts the server, which may have died while it was fenced.
func (s *Server) unfenceMember(ctx context.Context) error {
	r, err := s.readRole()
	if err != nil {
		return err
	}
	if r.Role == Voter { // if it booted while it was fenced, it runs K3s's agent
		if err := s.options.K3s.stopAgent(ctx, s.files); err != nil {
			return err
		}
		if err := s.liftDataFence(); err != nil {
			return err
		}
	}
	if err := s.liftFence(ctx); err != nil || r.Role != Voter {
		return err
	}
	s.files.MarkCrashPoint("start", "unit")
	if err := s.options.Unit.Start(ctx); err != nil {
		return fmt.Errorf("the fence is lifted, but the member does not start: %w", err)
	}
	return nil
}

// FenceUnused puts up a standby's fence on a host that has no datastore and never got an order. The caller must know
// from a quorum that the host has no member. An order to start may come at any moment, and then lifts the fence.
func FenceUnused(ctx context.Context, data, datastore string) error {
	d := durable.Folder{Path: data}
	unlock, err := lockStarts(ctx, d)
	if err != nil {
		return err
	}
	defer unlock()
	var n startCount
	ordered, roleErr := d.ReadJSON(roleFile, new(roleRecord))
	has, datastoreErr := datafence.HasDatastore(datastore)
	_, startsErr := d.ReadJSON(startsFile, &n)
	if err := errors.Join(roleErr, datastoreErr, startsErr); err != nil {
		return err
	}
	if ordered || has {
		return errors.New("host: this host got an order or a datastore just now, so it is not fenced")
	}
	if Fenced(data) != nil {
		return nil
	}
	return d.WriteJSON(fenceFile, fenceRecord{At: time.Now().UTC(), Prepared: true, Starts: n.Count})
}

const lockFile = "server.lock"

// lockStarts takes the lock that keeps a start and a fence apart: a start is either counted before the fence or refused by it.
func lockStarts(ctx context.Context, d durable.Folder) (unlock func(), err error) {
	f, err := os.OpenFile(d.PathOf(lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("host: lock: %w", err)
	}
	return durable.Lock(ctx, f)
}
