package leasetest

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/lease"
)

// Backend is a store under test. It is empty at first.
type Backend struct {
	Store lease.Store
	// Delete removes the record, and Garble makes it unreadable. Both bypass the Store, as a person would.
	Delete, Garble func()
}

// Suite has the tests that every store must pass. Some of them wait for Config.Duration.
type Suite struct {
	Config lease.Config
	Open   func(t *testing.T) Backend
	// Bubble runs each case in a synctest bubble: for stores without a network.
	Bubble bool
}

// Run runs all cases.
func (s Suite) Run(t *testing.T) {
	for _, c := range []struct {
		name string
		run  func(*testing.T, Suite, Backend)
	}{
		{"nothing stored", testEmptyStore},
		{"what is read is what was written", testRoundTrip},
		{"a write over another version is a conflict", testStaleWriteConflicts},
		{"no two writes have the same version", testVersionsAreUnique},
		{"of many writes over one version one is done", testOneConcurrentWriteWins},
		{"a record that cannot be is refused", testInvalidRecordIsRejected},
		{"the floor is above every term", testFloorCoversAllTerms},
		{"what nobody can read is left alone", testUnreadableRecordIsNotTaken},
		{"calls end with their context", testCallsEndWithContext},
		{"the next holder has a higher term and the journal", testHandOver},
		{"who waits can say for whom", testContenderNamesHolder},
		{"deleted is lost", testDeletionLosesLease},
		{"edited beyond reading is lost", testGarblingLosesLease},
		{"another's write is lost", testOverwriteLosesLease},
		{"a silent holder's lease runs out, its clock being ahead", func(t *testing.T, s Suite, b Backend) { testSilentHolderExpires(t, s, b, 10*time.Minute) }},
		{"a silent holder's lease runs out, its clock being behind", func(t *testing.T, s Suite, b Backend) { testSilentHolderExpires(t, s, b, -10*time.Minute) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			if s.Bubble {
				synctest.Test(t, func(t *testing.T) { c.run(t, s, s.Open(t)) })
				return
			}
			t.Parallel()
			c.run(t, s, s.Open(t))
		})
	}
}

func (s Suite) recordHeldBy(host string) lease.Record {
	return lease.Record{Holder: lease.Holder{Host: host, Instance: "1"}, Term: 1, Duration: s.Config.Duration, Renewals: 1,
		Since: time.Date(2026, 7, 1, 12, 0, 0, 123456000, time.UTC), Purpose: "test"}
}

func mustGet(t *testing.T, st lease.Store) lease.Seen {
	t.Helper()
	s, err := st.Get(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func mustPut(t *testing.T, st lease.Store, r lease.Record, old lease.Version) lease.Version {
	t.Helper()
	v, err := st.Put(t.Context(), r, old)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func testEmptyStore(t *testing.T, _ Suite, b Backend) {
	if s := mustGet(t, b.Store); s.Version != "" || !s.Record.Equal(lease.Record{}) {
		t.Fatalf("got %+v; an empty version and a zero record say that there is none", s)
	}
}

func testRoundTrip(t *testing.T, s Suite, b Backend) {
	full, bare := s.recordHeldBy("h1"), s.recordHeldBy("h1")
	full.Journal = bytes.Repeat([]byte{0, 255, '"', '\n'}, lease.MaxJournal/4)
	full.Purpose = `swap "h1" <→> h4`
	bare.Holder, bare.Purpose = lease.Holder{}, ""
	v := lease.Version("")
	for _, r := range []lease.Record{full, bare} {
		v = mustPut(t, b.Store, r, v)
		if got := mustGet(t, b.Store); !got.Record.Equal(r) || got.Version != v {
			t.Fatalf("read version %s of %+v; wrote %s of %+v", got.Version, got.Record, v, r)
		}
	}
}

func testStaleWriteConflicts(t *testing.T, s Suite, b Backend) {
	first := mustPut(t, b.Store, s.recordHeldBy("h1"), "")
	r := s.recordHeldBy("h2")
	r.Renewals = 2
	second := mustPut(t, b.Store, r, first)
	for _, old := range []lease.Version{"", first} {
		if _, err := b.Store.Put(t.Context(), s.recordHeldBy("h3"), old); !errors.Is(err, lease.ErrConflict) {
			t.Errorf("write over version %q gave %v, want ErrConflict", old, err)
		}
	}
	if got := mustGet(t, b.Store); got.Version != second || !got.Record.Equal(r) {
		t.Errorf("a conflict changed the record: %+v", got)
	}
	b.Delete()
	if _, err := b.Store.Put(t.Context(), s.recordHeldBy("h3"), second); !errors.Is(err, lease.ErrConflict) {
		t.Errorf("write over a deleted record gave %v, want ErrConflict", err)
	}
}

func testVersionsAreUnique(t *testing.T, s Suite, b Backend) {
	seen := map[lease.Version]bool{"": true}
	v := lease.Version("")
	for i := range 6 {
		if i == 3 {
			b.Delete()
			v = ""
		}
		r := s.recordHeldBy("h1")
		r.Renewals = uint64(i % 3)
		v = mustPut(t, b.Store, r, v)
		if seen[v] {
			t.Fatalf("version %s came twice: a watcher would take it for no change", v)
		}
		seen[v] = true
	}
}

func testOneConcurrentWriteWins(t *testing.T, s Suite, b Backend) {
	v := mustPut(t, b.Store, s.recordHeldBy("h0"), "")
	errs := make([]error, 8)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() {
			r := s.recordHeldBy("h" + string(rune('1'+i)))
			r.Renewals = 2
			_, errs[i] = b.Store.Put(t.Context(), r, v)
		})
	}
	wg.Wait()
	done := 0
	for _, err := range errs {
		if err == nil {
			done++
		} else if !errors.Is(err, lease.ErrConflict) {
			t.Errorf("got %v, want ErrConflict", err)
		}
	}
	if done != 1 {
		t.Errorf("%d writes over one version were done", done)
	}
}

func testInvalidRecordIsRejected(t *testing.T, s Suite, b Backend) {
	for _, change := range []func(*lease.Record){
		func(r *lease.Record) { r.Term = 0 },
		func(r *lease.Record) { r.Journal = make([]byte, lease.MaxJournal+1) },
		func(r *lease.Record) { r.Holder.Instance = "" },
		func(r *lease.Record) { r.Purpose = strings.Repeat("x", 300) },
		func(r *lease.Record) { r.Duration = 0 },
	} {
		r := s.recordHeldBy("h1")
		change(&r)
		if _, err := b.Store.Put(t.Context(), r, ""); err == nil || errors.Is(err, lease.ErrUnknown) {
			t.Errorf("got %v for %.200v, want a plain refusal", err, r)
		}
	}
	testEmptyStore(t, s, b)
}

func testFloorCoversAllTerms(t *testing.T, s Suite, b Backend) {
	last := lease.Term(0)
	for range 5 {
		f := mustGet(t, b.Store).Floor
		if f < last {
			t.Fatalf("floor %d is below term %d, which was written", f, last)
		}
		r := s.recordHeldBy("h1")
		r.Term = f + 1 // as a taker of a deleted record has it
		mustPut(t, b.Store, r, "")
		b.Delete()
		last = r.Term
	}
}

func testUnreadableRecordIsNotTaken(t *testing.T, s Suite, b Backend) {
	b.Garble()
	if _, err := b.Store.Get(t.Context()); !errors.Is(err, lease.ErrUnreadable) {
		t.Errorf("read gave %v, want ErrUnreadable", err)
	}
	err := lease.Run(t.Context(), s.Config, b.Store, lease.NewHolder("h1"), "test", func(context.Context, *lease.Held) error {
		t.Error("took what it cannot read")
		return nil
	})
	if !errors.Is(err, lease.ErrUnreadable) {
		t.Errorf("Run gave %v, want ErrUnreadable: waiting does not mend it", err)
	}
}

func testCallsEndWithContext(t *testing.T, s Suite, b Backend) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := b.Store.Get(ctx); err == nil {
		// Allowed: the answer was already there.
		t.Log("read answered all the same")
	}
	if _, err := b.Store.Put(ctx, s.recordHeldBy("h1"), ""); err != nil && !errors.Is(err, lease.ErrUnknown) {
		t.Errorf("write gave %v, want ErrUnknown or none", err)
	}
}

// testHandOver checks that each holder gets a higher Term and the previous journal. After a deletion it
// has to wait, and the journal is gone.
func testHandOver(t *testing.T, s Suite, b Backend) {
	s.createFreeRecord(t, b)
	last := mustGet(t, b.Store).Record.Term
	for i := range 4 {
		if i == 2 {
			b.Delete()
		}
		began := time.Now()
		want := []string{"", "a", "", "a"}[i] // a deleted record takes the journal with it
		err := lease.Run(t.Context(), s.Config, b.Store, lease.NewHolder("h1"), "test", func(ctx context.Context, h *lease.Held) error {
			if h.Term() <= last {
				t.Errorf("term %d after %d", h.Term(), last)
			}
			last = h.Term()
			if waited := time.Since(began); i == 2 && waited < s.Config.Duration.Std() {
				t.Errorf("took a deleted record after %v; it may have had a holder, who works for up to %v", waited, s.Config.Duration)
			}
			if got := string(h.Journal()); got != want {
				t.Errorf("found journal %q, want %q", got, want)
			}
			return errors.Join(h.Check(ctx), h.Write(ctx, []byte("a")), h.Check(ctx))
		})
		if err != nil {
			t.Fatal(err)
		}
		if r := mustGet(t, b.Store).Record; r.Holder != (lease.Holder{}) || r.Term != last || string(r.Journal) != "a" {
			t.Errorf("released record is %+v; want no holder, term and journal kept", r)
		}
	}
}

func (s Suite) createFreeRecord(t *testing.T, b Backend) {
	t.Helper()
	for range 2 { // the second one finds it
		if err := lease.Create(t.Context(), b.Store, s.Config.Duration); err != nil {
			t.Fatal(err)
		}
	}
}

// runAsHolder calls f while h1 holds the Lease, and returns the error of lease.Run.
func runAsHolder(t *testing.T, s Suite, b Backend, f func(ctx context.Context, h *lease.Held)) error {
	s.createFreeRecord(t, b)
	return lease.Run(t.Context(), s.Config, b.Store, lease.NewHolder("h1"), "swap h1 h4", func(ctx context.Context, h *lease.Held) error {
		if err := h.Check(ctx); err != nil {
			t.Error(err)
		}
		f(ctx, h)
		return nil
	})
}

func testContenderNamesHolder(t *testing.T, s Suite, b Backend) {
	err := runAsHolder(t, s, b, func(ctx context.Context, h *lease.Held) {
		wait, cancel := context.WithTimeout(ctx, 3*s.Config.Renew.Std())
		defer cancel()
		err := lease.Run(wait, s.Config, b.Store, lease.NewHolder("h2"), "pin h2", func(context.Context, *lease.Held) error {
			t.Error("two hold it")
			return nil
		})
		var e *lease.HeldError
		if !errors.As(err, &e) || !errors.Is(err, lease.ErrHeld) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a HeldError that ended with the deadline", err)
			return
		}
		if e.Record.Holder.Host != "h1" || e.Record.Purpose != "swap h1 h4" || e.Record.Term != h.Term() || e.Record.Since.IsZero() {
			t.Errorf("got %+v; want who, for what, since when, which term", e.Record)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

func testDeletionLosesLease(t *testing.T, s Suite, b Backend) {
	expectLossAfter(t, s, b, func(lease.Term) { b.Delete() }, "deleted")
}

func testGarblingLosesLease(t *testing.T, s Suite, b Backend) {
	expectLossAfter(t, s, b, func(lease.Term) { b.Garble() }, "cannot be read")
}

func testOverwriteLosesLease(t *testing.T, s Suite, b Backend) {
	expectLossAfter(t, s, b, func(term lease.Term) {
		seen := mustGet(t, b.Store)
		seen.Record.Holder = lease.Holder{Host: "h2", Instance: "x"}
		seen.Record.Term++
		mustPut(t, b.Store, seen.Record, seen.Version)
	}, "h2 (instance x) holds it")
}

// expectLossAfter calls meddle while the Lease is held. Check and Write must then fail, the context must
// end, and the error of Run must contain why.
func expectLossAfter(t *testing.T, s Suite, b Backend, meddle func(lease.Term), why string) {
	err := runAsHolder(t, s, b, func(ctx context.Context, h *lease.Held) {
		meddle(h.Term())
		if err := h.Check(ctx); !errors.Is(err, lease.ErrLost) {
			t.Errorf("Check gave %v, want ErrLost", err)
		}
		<-ctx.Done()
		if err := h.Write(ctx, []byte("late")); !errors.Is(err, lease.ErrLost) {
			t.Errorf("Write gave %v, want ErrLost", err)
		}
	})
	var e *lease.LostError
	if !errors.As(err, &e) || e.Holder.Host != "h1" || !strings.Contains(e.Error(), why) {
		t.Errorf("Run gave %v, want a LostError of h1 that says %q", err, why)
	}
}

// testSilentHolderExpires checks that a contender takes over only after the full duration, however wrong
// the holder's clock is.
func testSilentHolderExpires(t *testing.T, s Suite, b Backend, skew time.Duration) {
	r := s.recordHeldBy("h1") // the same host as the one that waits: its earlier process
	r.Since = time.Now().Add(skew).UTC().Truncate(time.Microsecond)
	r.Journal = []byte("unfinished")
	r.Term = mustGet(t, b.Store).Floor + 1
	mustPut(t, b.Store, r, "")
	began := time.Now()
	err := lease.Run(t.Context(), s.Config, b.Store, lease.NewHolder("h1"), "test", func(ctx context.Context, h *lease.Held) error {
		if waited := time.Since(began); waited < s.Config.Duration.Std() {
			t.Errorf("took it after %v; the holder may work for up to %v", waited, s.Config.Duration)
		}
		if string(h.Journal()) != "unfinished" || h.Term() <= r.Term {
			t.Errorf("got journal %q and term %d; want the earlier holder's, and above %d", h.Journal(), h.Term(), r.Term)
		}
		return h.Check(ctx)
	})
	if err != nil {
		t.Error(err)
	}
}
