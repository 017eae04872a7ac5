package host

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/lease"
	"suffrage/membership"
)

// testFleet is the Lease and the member list, as h4 reads them. h1 and h4 are on the host list.
type testFleet struct {
	record   lease.Record
	removed  bool
	noLease  error
	noQuorum error
}

// heldByH1 is a fleet whose Lease h1 holds with term 5.
func heldByH1(journal string) *testFleet {
	return &testFleet{record: lease.Record{Holder: lease.Holder{Host: "h1", Instance: "1"}, Term: 5, Journal: []byte(journal)}}
}

func (f *testFleet) Lease(context.Context) (lease.Record, error) { return f.record, f.noLease }

func (f *testFleet) Members(context.Context) (map[string]string, error) {
	if f.removed {
		return map[string]string{"11": peer1}, f.noQuorum
	}
	return map[string]string{"11": peer1, "aa": peer4}, f.noQuorum
}

func (f *testFleet) Addresses() ([]netip.Addr, error) {
	return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.4")}, nil
}

// serverIn is the machine's server in a fleet. Its member is "aa".
func (m *machine) serverIn(f *testFleet) *Server {
	s := m.server()
	s.options.Fleet, s.options.Member = f, func(string) (string, error) { return "aa", nil }
	return s
}

func send(t *testing.T, s *Server, sender string, o Order) Result {
	return s.Order(WithEnvelope(t.Context(), Envelope{Sender: sender}), o)
}

// newK3sVoter runs K3s's server, and has seen term 1.
func newK3sVoter(t *testing.T) *machine {
	m := newK3s(t)
	give(t, m.server(), m.as(order(membership.StartMember, 1, "earlier", "")))
	return m
}

const (
	h4Leaves = `{"id":"op","out":"h4","in":"h5","of_a_newer_version":true}`
	h4Joins  = `{"id":"op","out":"h3","in":"h4"}`
)

var errNoAnswer = errors.New("no answer")

func TestOrdersNeedTheLeaseAndTheJournal(t *testing.T) {
	released, unreadable := heldByH1(h4Leaves), heldByH1(h4Leaves)
	released.record.Holder, unreadable.noLease = lease.Holder{}, errNoAnswer
	for _, tt := range []struct {
		why    string
		fleet  *testFleet
		sender string
		term   uint64
		want   membership.Code
	}{
		{"another host holds the Lease", heldByH1(h4Leaves), "h6", 5, NotAuthorized},
		{"the term is made up", heldByH1(h4Leaves), "h1", 1 << 60, NotAuthorized},
		{"the term is over", heldByH1(h4Leaves), "h1", 4, StaleTerm},
		{"nobody holds the Lease", released, "h1", 5, NotAuthorized},
		{"the Lease cannot be read", unreadable, "h1", 5, LeaseUnreadable},
		{"another operation is open", heldByH1(`{"id":"other","out":"h4"}`), "h1", 5, NotAuthorized},
		{"the operation is about other hosts", heldByH1(`{"id":"op","out":"h2","in":"h5"}`), "h1", 5, NotAuthorized},
		{"the journal is damaged", heldByH1(`{"id":`), "h1", 5, NotAuthorized},
	} {
		m := newK3sVoter(t)
		s := m.serverIn(tt.fleet)
		for _, v := range []membership.Verb{membership.StartMember, membership.Fence, membership.Unfence, membership.Retire, membership.Restart, membership.Regrade} {
			o := m.as(order(v, tt.term, "op", "aa"))
			if v == membership.Regrade {
				o.To = fitness.EtcdOnly
			}
			if r := send(t, s, tt.sender, o); r.Outcome != Refused || r.Code != tt.want {
				t.Errorf("%s: %s: %+v, want %s", tt.why, v, r, tt.want)
			}
		}
		if f := factsOf(t, s); !f.Running || f.Barred() || f.Term != 1 || m.starts != 1 {
			t.Errorf("%s: the orders changed the host: %+v", tt.why, f)
		}
	}
}

func TestJournalCallsForOrders(t *testing.T) {
	for _, tt := range []struct {
		journal string
		verb    membership.Verb
		allowed bool
	}{
		{h4Joins, membership.StartMember, true},
		{h4Leaves, membership.StartMember, false},
		{`{"id":"op","in":"h4","turned_back":"h3 was pinned"}`, membership.StartMember, false},
		{`{"id":"op","in":"h4","turned_back":"h3 was pinned"}`, membership.Retire, true},
		{`{"id":"op","in":"h4","turned_back":"h3 was pinned"}`, membership.Regrade, true},
		{h4Leaves, membership.Fence, true},
		{h4Leaves, membership.Unfence, true},
		{h4Leaves, membership.Regrade, true},
		{h4Leaves, membership.Retire, true},
		{h4Joins, membership.Regrade, false},
		{`{"id":"op","regrade":"h4"}`, membership.Regrade, true},
		{`{"id":"op","regrade":"h4"}`, membership.Unfence, true},
		{`{"id":"op","regrade":"h4"}`, membership.Retire, false},
		{"", membership.Retire, false},
		{"", membership.Restart, true},
		{"", membership.SaveSnapshot, true},
	} {
		err := checkLeaseRecord(heldByH1(tt.journal).record, order(tt.verb, 5, "op", "aa"), "h1", "h4")
		if (err == nil) != tt.allowed {
			t.Errorf("%s with the journal %s: %v", tt.verb, tt.journal, err)
		}
	}
}

func TestRemovedMemberIsFencedWithoutTheLease(t *testing.T) {
	m, f := newK3sVoter(t), &testFleet{removed: true, noLease: errNoAnswer, noQuorum: errNoAnswer}
	s, fence := m.serverIn(f), order(membership.Fence, 1<<60, "op", "aa")
	if r := send(t, s, "h6", fence); r.Outcome != Refused {
		t.Errorf("without a member list: %+v", r)
	}
	f.noQuorum = nil
	if r, facts := send(t, s, "h6", fence), factsOf(t, s); r.Outcome != Done || !facts.Fenced || facts.Term != 1 {
		t.Errorf("%+v; %+v", r, facts)
	}
}

func TestVoterIsUnfencedWithoutTheLease(t *testing.T) {
	for _, tt := range []struct {
		why, operation string
		before         membership.Verb
		tombstone      bool
		noLease        error
		want           Outcome
	}{
		{"its operation fenced it", "op", membership.Fence, false, errNoAnswer, Done},
		{"another operation fenced it", "other", membership.Fence, false, errNoAnswer, Refused},
		{"it is retired", "op", membership.Retire, false, errNoAnswer, Refused},
		{"it was removed", "op", membership.Fence, true, errNoAnswer, Refused},
		{"the Lease says that another host decides", "op", membership.Fence, false, nil, Refused},
	} {
		m, f := newK3sVoter(t), heldByH1(h4Leaves)
		s := m.serverIn(f)
		if r := send(t, s, "h1", m.as(order(tt.before, 5, "op", "aa"))); r.Outcome != Done {
			t.Fatalf("%s: %+v", tt.why, r)
		}
		if tt.tombstone {
			m.leaveTombstone()
		}
		f.noLease = tt.noLease
		r := send(t, s, "h6", order(membership.Unfence, 1<<60, tt.operation, "aa"))
		if facts := factsOf(t, s); r.Outcome != tt.want || facts.Barred() != (tt.want == Refused) || facts.Term != 5 {
			t.Errorf("%s: %+v; %+v", tt.why, r, facts)
		}
	}
}

// leaveTombstone does what K3s does when it learns that its member was removed.
func (m *machine) leaveTombstone() {
	if err := os.WriteFile(filepath.Join(m.datastore, "tombstone"), nil, 0o600); err != nil {
		m.t.Fatal(err)
	}
}

func TestServersJoinOnlyListedHosts(t *testing.T) {
	const stranger = "https://192.0.2.9:2380"
	m := newMachine(t)
	o := order(membership.StartMember, 5, "op", "aa")
	o.Peers["a"] = stranger
	if r := send(t, m.serverIn(heldByH1(h4Joins)), "h1", o); r.Code != NotAuthorized || m.running {
		t.Errorf("etcd: %+v", r)
	}

	m = newK3s(t)
	s := m.serverIn(heldByH1(h4Joins))
	o.Member, o.Peers = "", map[string]string{"a": stranger, "h4": peer4}
	if r := send(t, s, "h1", o); r.Outcome != Refused || m.running {
		t.Errorf("K3s with only a stranger: %+v", r)
	}
	o.Peers["h1"] = peer1
	for _, o.Verb = range []membership.Verb{membership.StartMember, membership.Retire} {
		r := send(t, s, "h1", o)
		joins, err := os.ReadFile(filepath.Join(s.options.K3s.Config, string(additions.DropIn)))
		if r.Outcome != Done || err != nil || !strings.Contains(string(joins), "server: https://127.0.0.1:6443") {
			t.Errorf("K3s, %s: %+v, %v: %s", o.Verb, r, err, joins)
		}
	}
}

func TestStartIsCheckedAgainAfterTheSettingsCame(t *testing.T) {
	m, f := newK3s(t), heldByH1(h4Joins)
	s := m.serverIn(f)
	s.options.K3s.Fetch = func(context.Context, string, string) (k3sconfig.Bundle, error) {
		f.record.Journal = nil // the owner stops the operation
		return k3sconfig.Bundle{}, nil
	}
	o := m.as(order(membership.StartMember, 5, "op", ""))
	o.SettingsFrom = []string{"h1"}
	if got := send(t, s, "h1", o); got.Code != NotAuthorized || Fenced(m.data) == nil {
		t.Errorf("the result is %+v, and the fence: %v", got, Fenced(m.data))
	}
}

func TestAnOrdersAdviceWorksOnTheHostThatItNames(t *testing.T) {
	m := newK3sVoter(t)
	defer advice.SetReader(nil)
	docker := &advice.Docker{}
	for _, c := range []struct {
		agent, reader *advice.Docker
		noLease       error
		want          string
	}{
		{nil, docker, nil, "run on h4: sudo suffrage status"},
		{docker, nil, nil, "run on h4: docker compose exec suffrage suffrage status"},
		{nil, docker, os.ErrClosed, "run there: sudo suffrage config check"},
	} {
		fleet := heldByH1("")
		fleet.noLease = c.noLease
		advice.SetReader(c.agent)
		r := send(t, m.serverIn(fleet), "h2", m.as(order(membership.StartMember, 5, "op", "")))
		advice.SetReader(c.reader)
		if got := membership.StoredAdvice(r.Reason).String(); !strings.Contains(got, c.want) {
			t.Errorf("the owner reads %q, want %q", got, c.want)
		}
	}
}
