package quorum

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
)

var statusElsewhere = advice.Textf("run %s", advice.Run("suffrage status").On("another host")).String()

func TestService(t *testing.T) {
	now := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	// One letter stands for one voter. a: it answers. r: it runs but does not serve. s: it is
	// silent. l: it is a learner that answers. x: its agent says that it is stopped. t: it names a
	// leader, and its read times out.
	view := func(letters, err string) membership.View {
		v := membership.View{Error: err}
		for i, letter := range letters {
			m := membership.Member{ID: fmt.Sprint(i + 1), Name: fmt.Sprintf("h%d", i+1),
				Learner: letter == 'l', Responding: letter == 'a' || letter == 'l'}
			if m.Host = m.Name; letter != 's' && letter != 'x' {
				m.RaftTerm = 7
			}
			if letter == 't' {
				m.Leader = "1"
			}
			if letter == 'x' {
				v.Hosts = append(v.Hosts, membership.Host{Name: m.Host, Reachable: true, Facts: fitness.Facts{Server: &fitness.ServerFacts{}}})
			}
			v.Members = append(v.Members, m)
		}
		return v
	}
	alarm := func(v membership.View, kind string) membership.Inputs {
		v.Alarms = []membership.Alarm{{Member: "1", Kind: kind}}
		return membership.Inputs{View: v}
	}
	full := view("aaa", "")
	full.Members[1].Quota, full.Members[1].DBSize = 8<<20, 8<<20
	overloaded := func(n int) membership.Inputs {
		v := view("aaa", "")
		for i := range n {
			v.Members[i].RaftIndex, v.Members[i].AppliedIndex = 5002, 1
		}
		return membership.Inputs{View: v}
	}
	yes, no := true, false
	hosts := func(v membership.View, has ...*bool) membership.View {
		v.Unanswered, v.Error = true, "nothing listens"
		for i, d := range has {
			v.Hosts = append(v.Hosts, membership.Host{Name: fmt.Sprintf("h%d", i+1), Datastore: d})
			if d != nil {
				v.Hosts[i].EtcdRuns = &no
			}
		}
		return v
	}
	seen := &membership.Previous{Refusals: []membership.RefusalSeen{{Code: membership.VoterDown, Subject: "h3", Since: now.Add(-time.Hour)}}}
	for _, c := range []struct {
		name    string
		in      membership.Inputs
		state   string
		canLose int
		text    string
	}{
		{"all answer", membership.Inputs{View: view("aaa", "")}, membership.ServiceSafe, 1, "3 of 3 voters answer, can lose 1."},
		{"five, one silent", membership.Inputs{View: view("aaaas", "")}, membership.ServiceSafe, 1,
			"4 of 5 voters answer, can lose 1. Not answering: h5."},
		{"a learner counts for nothing", membership.Inputs{View: view("aal", "")}, membership.ServiceEdge, 0,
			"2 of 2 voters answer, and losing one stops all writes."},
		{"one is silent", membership.Inputs{View: view("aas", ""), Previous: seen}, membership.ServiceEdge,
			0, "Not answering: h3 (since 2 Mar 11:00 UTC)."},
		{"one runs and is cut off", membership.Inputs{View: view("aar", "")}, membership.ServiceEdge, 0, "Not answering: h3."},
		{"two are silent", membership.Inputs{View: view("rss", "no quorum")}, membership.ServiceUnknown, 0,
			"Cannot tell from this host whether etcd works: 1 of 3 voters answers, and 2 must."},
		{"the silent ones are still a majority", membership.Inputs{View: view("rxsss", "no quorum")},
			membership.ServiceUnknown, 0, "Cannot tell"},
		{"reads are slow", membership.Inputs{View: view("ttt", "no quorum")}, membership.ServiceUnknown, 0,
			"no request through a quorum succeeds"},
		{"the only one in reach serves", membership.Inputs{View: view("ass", "")}, membership.ServiceEdge, 0,
			"Etcd works, but only 1 of 3 voters answers this host."},
		{"one is stopped, one silent", membership.Inputs{View: view("rxs", "no quorum"), Previous: seen}, membership.ServiceLost, 0,
			"Nothing can be written: 1 of 3 voters answers, and 2 must. Not answering: h2, h3 (since"},
		{"no space", alarm(view("aaa", ""), "NOSPACE"), membership.ServiceReadOnly, 1, "(alarm NOSPACE); 3 of 3 voters answer."},
		{"corrupt, one silent", alarm(view("aas", ""), "CORRUPT"), membership.ServiceReadOnly, 0,
			"CORRUPT; 2 of 3 voters answer. Not answering: h3."},
		{"no space and no quorum", alarm(view("rxs", "no quorum"), "NOSPACE"), membership.ServiceLost, 0, "Nothing can be written"},
		{"full before the alarm", membership.Inputs{View: full}, membership.ServiceReadOnly, 1, "The database of h2 reached its quota"},
		{"all are overloaded", overloaded(3), membership.ServiceReadOnly, 1, "over 5000 entries"},
		{"one is overloaded", overloaded(1), membership.ServiceSafe, 1, "can lose 1"},
		{"no leader", membership.Inputs{View: view("rrr", "no quorum")}, membership.ServiceLost, 0,
			"3 of 3 voters answer, and there is no leader."},
		{"only marks could not be read", membership.Inputs{View: view("aaa", "the owner's marks could not be read")},
			membership.ServiceSafe, 1, "3 of 3 voters answer, can lose 1."},
		{"nothing answers", membership.Inputs{View: hosts(membership.View{})}, membership.ServiceUnknown, 0,
			"Cannot tell from this host whether etcd works: no etcd answers"},
		{"a stopped voter is cut off", membership.Inputs{View: hosts(membership.View{}, &yes, nil, nil)},
			membership.ServiceUnknown, 0, "Cannot tell"},
		{"nothing answers, and agents tell who voted", membership.Inputs{View: hosts(membership.View{}, &yes, nil, &no)},
			membership.ServiceLost, 0, "Not answering: h1."},
		{"nothing was made yet", membership.Inputs{View: hosts(membership.View{}, &no, nil, &no)},
			membership.ServiceUnknown, 0, "There is no etcd yet."},
		{"it answers and refuses", membership.Inputs{View: membership.View{Error: "it requires a client certificate"}},
			membership.ServiceUnknown, 0, "client certificate"},
	} {
		c.in.Now = now
		s := ServiceOf(c.in)
		if s.State != c.state || s.CanLose != c.canLose || !strings.Contains(s.Text, c.text) ||
			(s.Next == "") != (s.State == membership.ServiceSafe) {
			t.Errorf("%s: %+v; want %s, %d, %q", c.name, s, c.state, c.canLose, c.text)
		}
		if s.Unseen() != strings.HasPrefix(s.Text, "Cannot tell") ||
			s.Unseen() && !(strings.Contains(s.Next, statusElsewhere) && strings.Contains(s.Next, "cluster reset")) {
			t.Errorf("%s: both cases need their commands: %s", c.name, s.Next)
		}
		if strings.Contains(strings.Replace(s.Next, statusElsewhere, "", 1), "suffrage status") {
			t.Errorf("%s: status would point to itself: %s", c.name, s.Next)
		}
	}
}

// Whether etcd answers comes before what was measured.
func TestServiceWord(t *testing.T) {
	fit := fitness.Verdict{Host: "h1", Status: fitness.Fit}
	for _, c := range []struct {
		s    Service
		want string
	}{
		{Service{State: membership.ServiceSafe}, "fit"},
		{Service{State: membership.ServiceEdge, Silent: []membership.Silence{{Voter: "h1"}}}, Down},
		{Service{State: membership.ServiceLost}, "unknown"},
		{Service{State: membership.ServiceUnknown, unseen: true}, "unknown"},
		{Service{State: membership.ServiceLost, Answering: []string{"h1"}}, "fit"},
	} {
		if got := c.s.Word(fit); got != c.want {
			t.Errorf("%+v: %s, want %s", c.s, got, c.want)
		}
	}
}

func TestServiceNamesStrays(t *testing.T) {
	s := ServiceOf(membership.Inputs{View: membership.View{Members: []membership.Member{{ID: "1", Responding: true}},
		Strays: []string{"h2", "h3"}}})
	if !strings.HasSuffix(s.Line(), "a stray etcd runs on h2, h3") || !strings.HasPrefix(s.Next, "find out which etcd") {
		t.Errorf("%s → %s", s.Line(), s.Next)
	}
}

// If certificates have expired, that is the first reason, and renewing them is the next step.
func TestServiceKnowsExpiredCertificates(t *testing.T) {
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	in := membership.Inputs{Now: now}
	for _, name := range []string{"h1", "h2", "h3"} {
		in.View.Members = append(in.View.Members,
			membership.Member{ID: "m-" + name, Name: name, Host: name, PeerURLs: []string{"x"}, Error: "connection refused"})
		h := membership.Host{Name: name}
		h.Facts.CertificateExpires = now.Add(-35 * 24 * time.Hour).UnixMicro()
		in.View.Hosts = append(in.View.Hosts, h)
	}
	s := ServiceOf(in)
	if !s.Unseen() || len(s.Silent) != 3 {
		t.Fatalf("got %+v", s)
	}
	for _, x := range s.Silent {
		if !strings.Contains(x.Error, "25 Jan") || strings.Contains(x.Error, "refused") {
			t.Errorf("%s: %s", x.Voter, x.Error)
		}
	}
	if !strings.Contains(s.Next, "h1, h2, h3") || !strings.Contains(s.Next, "docs/6-other/by-hand.md") {
		t.Errorf("next: %s", s.Next)
	}
}
