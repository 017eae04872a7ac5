package host

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/datafence"
	"suffrage/internal/k3s/additions"
	"suffrage/membership"
)

// withStoredSwap is a K3s voter that has stored the swap "op".
func withStoredSwap(t *testing.T) (*machine, *Server, *testFleet) {
	t.Helper()
	m, f := newK3sVoter(t), heldByH1(h4Leaves)
	s := m.serverIn(f)
	s.options.ChecksStarts = func(context.Context) bool { return true }
	if r := send(t, s, "h1", order(membership.StoreSwap, 5, "op", "aa")); r.Outcome != Done {
		t.Fatalf("%+v", r)
	}
	if facts := factsOf(t, s); !facts.CanStoreSwap || facts.StoredSwap != "op" || facts.Barred() || CheckStoredSwap(m.data) == nil {
		t.Fatalf("%+v", facts)
	}
	return m, s, f
}

func TestSwapIsStoredOnlyIfStartsCheckIt(t *testing.T) {
	m := newK3sVoter(t)
	s := m.serverIn(heldByH1(h4Leaves))
	s.options.ChecksStarts = func(context.Context) bool { return false }
	r := send(t, s, "h1", order(membership.StoreSwap, 5, "op", "aa"))
	if facts := factsOf(t, s); r.Outcome != Refused || facts.CanStoreSwap || CheckStoredSwap(m.data) != nil {
		t.Errorf("%+v; %+v", r, facts)
	}
}

// With etcd's log elsewhere, a stored swap would keep K3s down, also after an undo.
func TestSwapIsNotStoredWithoutTheLog(t *testing.T) {
	m := newK3sVoter(t)
	if err := os.RemoveAll(filepath.Join(m.datastore, "member", "wal", "0.wal")); err != nil {
		t.Fatal(err)
	}
	s := m.serverIn(heldByH1(h4Leaves))
	s.options.ChecksStarts = func(context.Context) bool { return true }
	r := send(t, s, "h1", order(membership.StoreSwap, 5, "op", "aa"))
	if facts := factsOf(t, s); r.Outcome != Refused || facts.CanStoreSwap || CheckStoredSwap(m.data) != nil {
		t.Errorf("%+v; %+v", r, facts)
	}
}

func TestFinishSwap(t *testing.T) {
	removed := func(f *testFleet) { f.record.Journal, f.removed = nil, true }
	for _, tt := range []struct {
		why             string
		change          func(*machine, *Server, *testFleet)
		stored, retired bool
	}{
		{"the swap is open", func(_ *machine, _ *Server, f *testFleet) { f.removed = true }, true, false},
		{"the swap was undone", func(_ *machine, _ *Server, f *testFleet) { f.record.Journal = nil }, false, false},
		{"the member was removed", func(_ *machine, _ *Server, f *testFleet) { removed(f) }, false, true},
		{"K3s has noticed that", func(m *machine, _ *Server, f *testFleet) { removed(f); m.leaveTombstone(); m.running = false }, false, true},
		{"the Lease cannot be read", func(_ *machine, _ *Server, f *testFleet) { removed(f); f.noLease = errNoAnswer }, true, false},
		{"the Lease has lost its record", func(_ *machine, _ *Server, f *testFleet) { removed(f); f.record.Term = 0 }, true, false},
		{"etcd lists no members", func(_ *machine, _ *Server, f *testFleet) { removed(f); f.noQuorum = errNoAnswer }, true, false},
		{"a restore has made it another member", func(_ *machine, s *Server, f *testFleet) {
			removed(f)
			s.options.Member = func(string) (string, error) { return "11", nil }
		}, false, false},
	} {
		m, s, f := withStoredSwap(t)
		tt.change(m, s, f)
		retired, err := s.FinishSwap(t.Context())
		facts, stored := factsOf(t, s), CheckStoredSwap(m.data) != nil
		if retired != tt.retired || stored != tt.stored || facts.AtRest() != tt.retired || facts.Running == tt.retired {
			t.Errorf("%s: retired %t (%v), stored %t: %+v", tt.why, retired, err, stored, facts)
		}
		joins, _ := os.ReadFile(filepath.Join(s.options.K3s.Config, string(additions.DropIn)))
		if tt.retired && (!m.agent.running || !strings.Contains(string(joins), "server: https://127.0.0.1:6443")) {
			t.Errorf("%s: K3s's agent runs: %t, with %s", tt.why, m.agent.running, joins)
		}
	}
}

func TestRetiredHostCanGetAVoteAgain(t *testing.T) {
	m, s, _ := withStoredSwap(t)
	if r := send(t, s, "h1", m.as(order(membership.Retire, 5, "op", "aa"))); r.Outcome != Done || CheckStoredSwap(m.data) != nil {
		t.Errorf("%+v; %v", r, CheckStoredSwap(m.data))
	}
}

// The host was off during its removal, so it has stored nothing.
func TestRemovedServerRetiresItself(t *testing.T) {
	ended := &membership.Operation{ID: "op", OutMember: "aa", Outcome: membership.Completed}
	for _, tt := range []struct {
		why                           string
		removal                       *membership.Operation
		unanswered, unconfirmed       error
		isIntact, isStopped, isListed bool
		isRetired                     bool
	}{
		{why: "Suffrage has removed it", removal: ended, isRetired: true},
		{why: "the owner has removed it"},
		{why: "the operation is open", removal: &membership.Operation{ID: "op", OutMember: "aa"}},
		{why: "no voter answers", unanswered: errNoAnswer},
		{why: "it is out of the fleet", removal: ended, unconfirmed: errNoAnswer},
		{why: "K3s has missed why its etcd stopped", removal: ended, isIntact: true, isRetired: true},
		{why: "its owner has stopped K3s", removal: ended, isIntact: true, isStopped: true},
		{why: "K3s is just starting", isIntact: true, isListed: true},
		{why: "a restore has given it that ID again", removal: ended, isListed: true},
	} {
		m, f := newK3sVoter(t), &testFleet{removed: !tt.isListed} // another program has replaced the Lease
		s := m.serverIn(f)
		s.options.K3s.FindRemoval = func(context.Context) (*membership.Operation, error) { return tt.removal, tt.unanswered }
		s.options.K3s.ConfirmListed = func(context.Context) error { return tt.unconfirmed }
		if !tt.isIntact {
			m.leaveTombstone()
		}
		m.running = !tt.isStopped

		retired, err := s.FinishSwap(t.Context())
		facts := factsOf(t, s)
		if retired != tt.isRetired || facts.AtRest() != tt.isRetired || m.agent.running != tt.isRetired || CheckStoredSwap(m.data) != nil {
			t.Errorf("%s: retired %t (%v): %+v", tt.why, retired, err, facts)
		}
		if has := datafence.HasTombstone(m.datastore); has != (!tt.isIntact && !tt.isRetired) {
			t.Errorf("%s: it has a tombstone: %t", tt.why, has)
		}
	}
}

func TestOldRemovalLeavesAStoredSwap(t *testing.T) {
	m, s, _ := withStoredSwap(t)
	s.options.K3s.FindRemoval = func(context.Context) (*membership.Operation, error) {
		return &membership.Operation{ID: "before the restore", OutMember: "aa", Outcome: membership.Completed}, nil
	}
	m.leaveTombstone()
	if retired, err := s.FinishSwap(t.Context()); retired || err != nil || CheckStoredSwap(m.data) == nil {
		t.Errorf("retired %t (%v): %+v", retired, err, factsOf(t, s))
	}
}

func TestHostOutOfTheFleetFinishesNoSwap(t *testing.T) {
	m, s, f := withStoredSwap(t)
	f.record.Journal, f.removed = nil, true
	s.options.K3s.ConfirmListed = func(context.Context) error { return errNoAnswer }
	if retired, err := s.FinishSwap(t.Context()); retired || err == nil || m.agent.running || CheckStoredSwap(m.data) == nil {
		t.Errorf("retired %t (%v), and K3s's agent runs: %t", retired, err, m.agent.running)
	}
}
