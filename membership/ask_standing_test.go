package membership

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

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
		if next := StandingOf(in).Next.Plain(); !strings.Contains(next, c.want) || strings.Contains(next, c.without) {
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
		s := StandingOf(in)
		isExplained := s.Silent[0].Planned
		if s.State != ServiceEdge || !strings.Contains(s.Next.Plain(), c.want) || isExplained != (c.want == wait) {
			t.Errorf("%s: %s, %q → %s; want %q", name, s.State, s.Silent[0].Error, s.Next, c.want)
		}
	}
}

// A power cut has hit a swap after its fence, so h3 runs K3s's agent while it still votes.
func TestNobodyWaitsForAFencedVoter(t *testing.T) {
	now := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		change func(*Inputs)
		want   string
	}{
		"the swap goes on":    {func(*Inputs) {}, "stop no other voter until Suffrage has removed h3's member, or has started it again"},
		"it is slow":          {func(in *Inputs) { in.Now = now.Add(time.Hour) }, "until Suffrage has removed h3's member"},
		"dry-run ends it too": {func(in *Inputs) { in.Policy.Mode = DryRun }, "until Suffrage has removed h3's member"},
		"it was stopped":      {func(in *Inputs) { in.Open = nil }, "lift the fence on h3"},
		"the quorum is lost": {func(in *Inputs) {
			in.Open, in.View.Error, in.View.Hosts[1].Reachable = nil, "no quorum", false
			in.View.Members[0].RaftTerm, in.View.Members[3].RaftTerm = 7, 7
			for i := range in.View.Members {
				in.View.Members[i].Responding = false
			}
		}, "if that is not the cause, on h2: systemctl status k3s; if the others cannot make a quorum, lift the fence on h3"},
	} {
		in := Inputs{Now: now, Policy: Policy{Flavour: K3s, Mode: Active, Target: 3},
			Open: &Operation{ID: "op1", Out: "h3", In: "h4", Steps: []StepRecord{{Name: regradeStep, Begun: now}}}}
		in.Open.recordMode(Active)
		for _, id := range []string{"1", "2", "3", "4"} {
			server := &fitness.ServerFacts{Datastore: true, Running: id != "3", Fenced: id == "3"}
			in.View.Members = append(in.View.Members, Member{ID: id, Name: "h" + id, Host: "h" + id, Responding: id != "3"})
			in.View.Hosts = append(in.View.Hosts, Host{Name: "h" + id, Reachable: true, Facts: fitness.Facts{Server: server}})
		}
		c.change(&in)

		s := StandingOf(in)
		next, why := s.Next.Plain(), s.Silent[len(s.Silent)-1].Error
		if !strings.Contains(next, c.want) || strings.Contains(next, "h3 answers") || !strings.Contains(why, "fenced") {
			t.Errorf("%s: %q → %s; want %q", name, why, next, c.want)
		}
	}
}
