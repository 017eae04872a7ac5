package membership

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

func TestService(t *testing.T) {
	now := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	// One letter stands for one voter. a: it answers. r: it runs but does not serve. s: it is
	// silent. l: it is a learner that answers. x: its agent says that it is stopped. t: it names a
	// leader, and its read times out.
	view := func(letters, err string) View {
		v := View{Error: err}
		for i, letter := range letters {
			m := Member{ID: fmt.Sprint(i + 1), Name: fmt.Sprintf("h%d", i+1),
				Learner: letter == 'l', Responding: letter == 'a' || letter == 'l'}
			if m.Host = m.Name; letter != 's' && letter != 'x' {
				m.RaftTerm = 7
			}
			if letter == 't' {
				m.Leader = "1"
			}
			if letter == 'x' {
				v.Hosts = append(v.Hosts, Host{Name: m.Host, Reachable: true, Facts: fitness.Facts{Server: &fitness.ServerFacts{}}})
			}
			v.Members = append(v.Members, m)
		}
		return v
	}
	alarm := func(v View, kind string) Inputs {
		v.Alarms = []Alarm{{Member: "1", Kind: kind}}
		return Inputs{View: v}
	}
	full := view("aaa", "")
	full.Members[1].Quota, full.Members[1].DBSize = 8<<20, 8<<20
	overloaded := func(n int) Inputs {
		v := view("aaa", "")
		for i := range n {
			v.Members[i].RaftIndex, v.Members[i].AppliedIndex = 5002, 1
		}
		return Inputs{View: v}
	}
	yes, no := true, false
	hosts := func(v View, has ...*bool) View {
		v.Unanswered, v.Error = true, "nothing listens"
		for i, d := range has {
			v.Hosts = append(v.Hosts, Host{Name: fmt.Sprintf("h%d", i+1), Datastore: d})
			if d != nil {
				v.Hosts[i].EtcdRuns = &no
			}
		}
		return v
	}
	seen := &Previous{Refusals: []RefusalSeen{{VoterDown, "h3", now.Add(-time.Hour)}}}
	for _, c := range []struct {
		name    string
		in      Inputs
		state   string
		canLose int
		text    string
	}{
		{"all answer", Inputs{View: view("aaa", "")}, ServiceSafe, 1, "3 of 3 voters answer, can lose 1."},
		{"five, one silent", Inputs{View: view("aaaas", "")}, ServiceSafe, 1, "4 of 5 voters answer, can lose 1. Not answering: h5."},
		{"a learner counts for nothing", Inputs{View: view("aal", "")}, ServiceEdge, 0,
			"2 of 2 voters answer, and losing one stops all writes."},
		{"one is silent", Inputs{View: view("aas", ""), Previous: seen}, ServiceEdge, 0, "Not answering: h3 (since 2 Mar 11:00 UTC)."},
		{"one runs and is cut off", Inputs{View: view("aar", "")}, ServiceEdge, 0, "Not answering: h3."},
		{"two are silent", Inputs{View: view("rss", "no quorum")}, ServiceUnknown, 0,
			"Cannot tell from this host whether etcd works: 1 of 3 voters answers, and 2 must."},
		{"the silent ones are still a majority", Inputs{View: view("rxsss", "no quorum")}, ServiceUnknown, 0, "Cannot tell"},
		{"reads are slow", Inputs{View: view("ttt", "no quorum")}, ServiceUnknown, 0, "no request through a quorum succeeds"},
		{"the only one in reach serves", Inputs{View: view("ass", "")}, ServiceEdge, 0,
			"Etcd works, but only 1 of 3 voters answers this host."},
		{"one is stopped, one silent", Inputs{View: view("rxs", "no quorum"), Previous: seen}, ServiceLost, 0,
			"Nothing can be written: 1 of 3 voters answers, and 2 must. Not answering: h2, h3 (since"},
		{"no space", alarm(view("aaa", ""), "NOSPACE"), ServiceReadOnly, 1, "(alarm NOSPACE); 3 of 3 voters answer."},
		{"corrupt, one silent", alarm(view("aas", ""), "CORRUPT"), ServiceReadOnly, 0, "CORRUPT; 2 of 3 voters answer. Not answering: h3."},
		{"no space and no quorum", alarm(view("rxs", "no quorum"), "NOSPACE"), ServiceLost, 0, "Nothing can be written"},
		{"full before the alarm", Inputs{View: full}, ServiceReadOnly, 1, "The database of h2 reached its quota"},
		{"all are overloaded", overloaded(3), ServiceReadOnly, 1, "over 5000 entries"},
		{"one is overloaded", overloaded(1), ServiceSafe, 1, "can lose 1"},
		{"no leader", Inputs{View: view("rrr", "no quorum")}, ServiceLost, 0, "3 of 3 voters answer, and there is no leader."},
		{"only marks could not be read", Inputs{View: view("aaa", "the owner's marks could not be read")},
			ServiceSafe, 1, "3 of 3 voters answer, can lose 1."},
		{"nothing answers", Inputs{View: hosts(View{})}, ServiceUnknown, 0,
			"Cannot tell from this host whether etcd works: no etcd answers"},
		{"a stopped voter is cut off", Inputs{View: hosts(View{}, &yes, nil, nil)}, ServiceUnknown, 0, "Cannot tell"},
		{"nothing answers, and agents tell who voted", Inputs{View: hosts(View{}, &yes, nil, &no)}, ServiceLost, 0, "Not answering: h1."},
		{"nothing was made yet", Inputs{View: hosts(View{}, &no, nil, &no)}, ServiceUnknown, 0, "There is no etcd yet."},
		{"it answers and refuses", Inputs{View: View{Error: "it requires a client certificate"}}, ServiceUnknown, 0, "client certificate"},
	} {
		c.in.Now = now
		s := ServiceOf(c.in)
		if s.State != c.state || s.CanLose != c.canLose || !strings.Contains(s.Text, c.text) || (s.Next == "") != (s.State == ServiceSafe) {
			t.Errorf("%s: %+v; want %s, %d, %q", c.name, s, c.state, c.canLose, c.text)
		}
		if s.Unseen() != strings.HasPrefix(s.Text, "Cannot tell") ||
			s.Unseen() && !(strings.Contains(s.Next, statusElsewhere.String()) && strings.Contains(s.Next, "cluster reset")) {
			t.Errorf("%s: both cases need their commands: %s", c.name, s.Next)
		}
		if strings.Contains(strings.Replace(s.Next, statusElsewhere.String(), "", 1), "suffrage status") {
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
		{Service{State: ServiceSafe}, "fit"},
		{Service{State: ServiceEdge, Silent: []Silence{{Voter: "h1"}}}, Down},
		{Service{State: ServiceLost}, "unknown"},
		{Service{State: ServiceUnknown, unseen: true}, "unknown"},
		{Service{State: ServiceLost, Answering: []string{"h1"}}, "fit"},
	} {
		if got := c.s.Word(fit); got != c.want {
			t.Errorf("%+v: %s, want %s", c.s, got, c.want)
		}
	}
}

func TestServiceNamesStrays(t *testing.T) {
	s := ServiceOf(Inputs{View: View{Members: []Member{{ID: "1", Responding: true}}, Strays: []string{"h2", "h3"}}})
	if !strings.HasSuffix(s.Line(), "a stray etcd runs on h2, h3") || !strings.HasPrefix(s.Next, "find out which etcd") {
		t.Errorf("%s → %s", s.Line(), s.Next)
	}
}

// A full database keeps restarting K3s. Those servers are not gone, so neither a reset nor a removal is the way out.
func TestServiceNamesTheFullDatabaseOfK3s(t *testing.T) {
	// One letter stands for one server. a: it answers. f: it is full and stopped. r: it is full, and is starting again.
	// x: it is stopped, and has room. o: it is off, and was full. c: it is full, and keeps running behind a closed port.
	for _, c := range []struct {
		servers       string
		alarm         bool
		want, without string
	}{
		{"fff", false, "K3s cannot run on h1, h2, h3, because", "gone for good"},
		{"rrf", false, "K3s cannot run on h1, h2, h3, because", "gone for good"},
		{"ffx", false, "sudo suffrage db repair; also, on h3: systemctl status k3s", "h2, h3"},
		{"foo", false, "sudo suffrage db repair; also, switch h2 and h3 on", "h1, h2"},
		{"aaf", false, "K3s cannot run on h3, because", "gone for good"},
		{"aaf", true, "sudo suffrage db repair", "also"},
		{"ccc", false, "if this host is cut off", "quota"},
		{"aac", false, "on h3: systemctl status k3s", "quota"},
		{"aao", false, "gone for good", "quota"},
		{"xxx", false, "cluster reset", "quota"},
	} {
		in := Inputs{Now: time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC), Policy: Policy{Flavour: K3s}}
		v, serves := &in.View, strings.Contains(c.servers, "a")
		v.At = in.Now
		if !serves {
			v.Unanswered, v.Error = true, "nothing listens"
		}
		if c.alarm {
			v.Alarms = []Alarm{{Member: "h3", Kind: "NOSPACE"}}
		}
		for i, letter := range c.servers {
			h := Host{Name: fmt.Sprint("h", i+1), Reachable: letter != 'o',
				Datastore: new(true), EtcdRuns: new(letter != 'f' && letter != 'x')}
			h.Facts.K3sDatabase = &fitness.K3sDatabase{Size: 2<<30 - 1<<20}
			switch letter {
			case 'x':
				h.Facts.K3sDatabase.Quota = 4 << 30
			case 'r':
				h.Facts.K3sStarted = in.Now.Add(-time.Minute).UnixMicro()
			case 'c':
				h.Facts.K3sStarted = in.Now.Add(-time.Hour).UnixMicro()
			}
			v.Hosts = append(v.Hosts, h)
			if serves {
				v.Members = append(v.Members,
					Member{ID: h.Name, Name: h.Name, Host: h.Name, Responding: letter == 'a', Since: in.Now.Add(-time.Hour)})
			}
		}
		if next := ServiceOf(in).Next; !strings.Contains(next, c.want) || strings.Contains(next, c.without) {
			t.Errorf("%s: %s\nwant %q, and not %q", c.servers, next, c.want, c.without)
		}
		later := Refusal{Code: MembershipUnknown}.lastingAdvice(in).Plain()
		if strings.Contains(later, "cluster reset") != (c.servers == "xxx" || c.servers == "ccc") ||
			!serves && !strings.Contains(later, "bring ") {
			t.Errorf("%s, after an hour: %s", c.servers, later)
		}
		for _, r := range guardVoters(in) {
			if strings.Contains(r.Next, "db repair") != (c.servers == "aaf") {
				t.Errorf("%s: %s: %s", c.servers, r, r.Next)
			}
		}
	}
}

func TestStoppedByQuota(t *testing.T) {
	for _, c := range []struct {
		name        string
		size, quota int64
		want        bool
	}{
		{"a page above the default (rancher/k3k#815)", 2147487744, 0, true},
		{"defragmented, with an old alarm (k3s-io/k3s#6690)", 2051325952, 0, false},
		{"compacted, with an old alarm (k3s-io/k3s#4787)", 357355520, 8 << 30, false},
		{"the quota was raised", 2 << 30, 8 << 30, false},
		{"the quota was lowered", 3 << 30, 2 << 30, true},
		{"restored without its raised quota", 3 << 30, 0, true},
		{"it has no limit", 3 << 30, -1, false},
	} {
		h := Host{Name: "h1", Reachable: true, Facts: fitness.Facts{K3sDatabase: &fitness.K3sDatabase{Size: c.size, Quota: c.quota}}}
		if got := (View{Hosts: []Host{h}}).StoppedByQuota(); (len(got) > 0) != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
		h.Facts.Server = &fitness.ServerFacts{Fenced: true}
		if got := (View{Hosts: []Host{h}}).StoppedByQuota(); len(got) > 0 {
			t.Errorf("%s: the old data of a fenced host count", c.name)
		}
	}
}

// If certificates have expired, that is the first reason, and renewing them is the next step.
func TestServiceKnowsExpiredCertificates(t *testing.T) {
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	in := Inputs{Now: now}
	for _, name := range []string{"h1", "h2", "h3"} {
		in.View.Members = append(in.View.Members,
			Member{ID: "m-" + name, Name: name, Host: name, PeerURLs: []string{"x"}, Error: "connection refused"})
		h := Host{Name: name}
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

func TestAdviceFitsTheSilentVoter(t *testing.T) {
	const wait, remove = "wait until h3 answers, and stop no other voter meanwhile", "suffrage remove-dead h3"
	now := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	startNewcomer := func(in *Inputs) {
		in.Open = &Operation{ID: "op1", Out: "h2", In: "h3", Steps: []StepRecord{{Name: "join", Begun: now}}}
		in.View.Hosts[2].Facts.Server.Running = true
	}
	for name, c := range map[string]struct {
		change func(*Inputs)
		want   string
	}{
		"a swap restarts it":     {func(*Inputs) {}, wait},
		"a regrade restarts it":  {func(in *Inputs) { in.Open.Out, in.Open.Regrade = "", "h3" }, wait},
		"another host restarts":  {func(in *Inputs) { in.Open.Out = "h2" }, remove},
		"no restart was ordered": {func(in *Inputs) { in.Open.Steps = nil }, remove},
		"it takes too long":      {func(in *Inputs) { in.Now = now.Add(6 * time.Minute) }, remove},
		"its agent is silent":    {func(in *Inputs) { in.View.Hosts[2].Reachable = false }, remove},
		"it keeps crashing": {func(in *Inputs) {
			in.View.Hosts[2].Facts.K3sProblems = []fitness.K3sProblem{{FailsStart: true}}
		}, remove},
		"it is the new voter, and starts": {func(in *Inputs) { startNewcomer(in) }, wait},
		"the new voter takes too long":    {func(in *Inputs) { startNewcomer(in); in.Now = now.Add(6 * time.Minute) }, remove},
		"the new voter has ended":         {func(in *Inputs) { startNewcomer(in); in.View.Hosts[2].Facts.Server.Running = false }, remove},
		"it is not in the host list": {func(in *Inputs) {
			in.Open, in.View.Hosts, in.View.Members[2].Host = nil, in.View.Hosts[:2], ""
		}, "gone for good: etcdctl member remove 3 "},
	} {
		in := Inputs{Now: now, Policy: Policy{Flavour: K3s},
			Open: &Operation{ID: "op1", Out: "h3", Steps: []StepRecord{{Name: regradeStep, Begun: now}}}}
		for _, id := range []string{"1", "2", "3"} {
			in.View.Members = append(in.View.Members, Member{ID: id, Name: "h" + id, Host: "h" + id, Responding: id != "3"})
			in.View.Hosts = append(in.View.Hosts, Host{Name: "h" + id, Reachable: true, Facts: fitness.Facts{Server: &fitness.ServerFacts{}}})
		}
		c.change(&in)
		s := ServiceOf(in)
		isExplained := s.Silent[0].Planned
		if s.State != ServiceEdge || !strings.Contains(s.Next, c.want) || isExplained != (c.want == wait) {
			t.Errorf("%s: %s, %q → %s; want %q", name, s.State, s.Silent[0].Error, s.Next, c.want)
		}
	}
}
