package fleet

import (
	"context"
	"runtime"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

func newClientOfOneMember(t *testing.T) *Client {
	t.Helper()
	s := settings.Default()
	s.Flavour, s.Dir, s.Data = "external", t.TempDir(), t.TempDir()
	s.Etcd.Endpoints, s.Etcd.Timeout = membertest.New(t, membertest.Options{Size: 1}).Endpoints(), fitness.Duration(time.Minute)
	f, err := New(s, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// changingJournal is a Lease that has the next journal at each read.
type changingJournal struct {
	lease.Store
	journals []string
}

func (c *changingJournal) Get(context.Context) (lease.Seen, error) {
	next := c.journals[0]
	c.journals = c.journals[1:]
	return lease.Seen{Record: lease.Record{Journal: []byte(next)}}, nil
}

// The controller goes on while State reads the members, so the first record may not explain them.
func TestStateHasTheRecordThatFollowsTheView(t *testing.T) {
	const before, after = `{"id":"op","in":"h4"}`, `{"id":"op","in":"h4","in_member":"4"}`
	f := newClientOfOneMember(t)
	for _, tt := range []struct{ name, second, member string }{
		{"the new member has joined", after, "4"},
		{"the operation has ended, but the view may be older", "", ""},
	} {
		f.Lease.Store = &changingJournal{journals: []string{before, tt.second}}
		l, err := f.State(t.Context())
		if op := l.Inputs.Open; err != nil || op == nil || op.InMember != tt.member {
			t.Errorf("%s: got %+v, %v", tt.name, op, err)
		}
	}
}

// If two clusters answer, State does not wait for its read of the Lease. The race detector
// checks that this read shares no variable with the search for the controller.
func TestStateOfASplitClusterHasNoDataRace(t *testing.T) {
	f := newClientOfOneMember(t)
	in, err := f.Gather(t.Context(), f.NewGatherer(nil))
	if err != nil {
		t.Fatal(err)
	}
	in.View.Error, in.View.Clusters = "2 clusters answer", make([]membership.Cluster, 2)
	f.Model = &in

	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the read starts late
	for range 20 {
		l, err := f.State(t.Context())
		if err != nil || !l.LacksController() {
			t.Fatalf("%v; service: %s; controller: %s", err, quorum.ServiceOf(in).State, l.ControllerNote)
		}
	}
}
