package life

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestCheckStatus(t *testing.T) {
	healthy := observation{voters: 3, serving: 3, clusters: 1, controller: true, reaches: true}
	with := func(change func(*observation)) observation { o := healthy; change(&o); return o }
	atRisk := with(func(o *observation) { o.serving = 2 })
	cutOff := with(func(o *observation) { o.serving, o.reaches = 2, false })
	full := with(func(o *observation) { o.clusters = 0 })
	lost := observation{voters: 3, controller: true}
	for _, tt := range []struct {
		label string
		code  int
		seen  observation
		wrong string
	}{
		{"healthy", 0, healthy, ""},
		{"healthy", 0, with(func(o *observation) { o.voters, o.serving = 5, 4 }), ""},
		{"healthy", 5, healthy, "its exit code is 5, and not 0"},
		{"healthy", 0, atRisk, "only 2 of 3 voters serve"},
		{"healthy", 0, full, "0 clusters take writes"},
		{"healthy", 0, with(func(o *observation) { o.clusters = 2 }), "2 clusters take writes"},
		{"healthy", 0, with(func(o *observation) { o.controller = false }), "no controller runs"},
		{"healthy", 0, with(func(o *observation) { o.reaches = false }), "this host cannot read"},
		{"healthy", 0, with(func(o *observation) { o.clientError = "a client fails" }), "a client fails"},
		{"NO CONTROLLER", 0, with(func(o *observation) { o.controller = false }), ""},
		{"NO CONTROLLER, AT RISK", 5, atRisk, ""},
		{"AT RISK", 5, healthy, "all voters serve"},
		{"AT RISK", 5, lost, "no write succeeds"},
		{"WRITES FAIL", 6, full, ""},
		{"WRITES FAIL", 6, healthy, "a write succeeds"},
		{"QUORUM LOST", 4, lost, ""},
		{"QUORUM LOST", 4, cutOff, "a quorum serves"},
		{"UNKNOWN", 1, cutOff, ""},
		{"UNKNOWN", 1, healthy, "this host reads from etcd"},
		{"suffrage", 0, lost, "its exit code is 0, and not 1"},
	} {
		err := checkStatus(tt.label+": more words\nanother line", tt.code, tt.seen)
		if (err == nil) != (tt.wrong == "") || !strings.Contains(fmt.Sprint(err), tt.wrong) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}

func TestIntent(t *testing.T) {
	for _, tt := range []struct {
		line      string
		succeeded bool
		key, was  string
		now       string
		unasked   bool
	}{
		{"suffrage mode active --yes", true, "mode", "dry-run", "active", false},
		{"suffrage mode active --yes", true, "mode", "dry-run", "dry-run", true},
		{"suffrage mode active --yes", false, "mode", "dry-run", "dry-run", false},
		{"suffrage mode active --yes", false, "mode", "dry-run", "active", false},
		{"suffrage mode active --yes", false, "mode", "dry-run", "lead", true},
		{"sudo suffrage host replace h1", false, "mode", "dry-run", "active", true},
		{"sudo suffrage host replace h1", true, "eligible h1", "false", "true", false},
		{"suffrage host unpin h1", true, "pinned h1", "true", "false", false},
		{"suffrage host unpin h1", true, "pinned h2", "true", "false", true},
		{"suffrage resume", true, "paused", "true", "true", true},
		{"suffrage target 5", true, "target", "3", "5", false},
		{"suffrage config set snapshots.keep 7", true, "snapshots.keep", unset, "7", false},
		{"suffrage config unset snapshots.keep", true, "snapshots.keep", "7", "7", true},
	} {
		in := intent{}
		in.check(map[string]string{tt.key: tt.was})
		in.note(tt.line, tt.succeeded)
		now := map[string]string{tt.key: tt.now}
		if got := in.check(now); len(got) > 0 != tt.unasked {
			t.Errorf("%+v: got %q", tt, got)
		}
		if again := in.check(now); len(again) > 0 {
			t.Errorf("%+v: it is reported twice: %q", tt, again)
		}
	}
}

func TestCheckCounted(t *testing.T) {
	const descriptors, goroutines, files = "suffrage-agent[7@9] descriptors 20\n", "suffrage-agent[7@9] goroutines 50\n", "/var/lib/suffrage files 3\n"
	for _, tt := range []struct {
		counted  string
		inDocker bool
		want     string
	}{
		{descriptors + goroutines + files, false, "<nil>"},
		{descriptors + files, true, "<nil>"},
		{descriptors + files, false, "the count lacks the suffrage-agent's goroutines"},
		{"suffrage-member[8@9] descriptors 20\n" + files, true, "the count lacks the suffrage-agent's descriptors"},
		{descriptors + goroutines, false, "the count lacks the /var/lib/suffrage files"},
	} {
		if got := fmt.Sprint(checkCounted(tt.counted, tt.inDocker)); got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

func TestChoicesNeedALeader(t *testing.T) {
	for _, s := range []status{{Mode: "active"}, {Leader: "h1", Mode: "unknown"}} {
		if _, err := readChoices(&host{Machine: namedMachine{name: "h1"}}, s, nil); err == nil {
			t.Errorf("%+v gives no error", s)
		}
	}
}

// namedMachine has only a name.
type namedMachine struct {
	Machine
	name string
}

func (m namedMachine) Name() string { return m.name }

func TestGrowth(t *testing.T) {
	for _, tt := range []struct {
		counts []int
		jumps  []int // the steps in which a clock moves
		want   string
	}{
		{[]int{20, 90, 20, 90, 20, 90}, nil, ""},
		{[]int{20, 21, 22, 23, 24, 25}, nil, ""},
		{[]int{20, 40, 60, 80}, nil, ""},
		{[]int{30, 20, 40, 60, 80, 100}, nil, "the descriptors of agent[7] on h1 rise with each step: [20 40 60 80 100]"},
		{[]int{201}, nil, "the descriptors of agent[7] on h1 are 201, and 200 should do"},
		{[]int{45, 46, 59, 73, 74, 87, 88, 89}, []int{2, 3, 5}, ""},
		{[]int{20, 40, 60, 70, 90, 110}, []int{3}, "the descriptors of agent[7] on h1 rise with each step: [30 50 70 90 110]"},
		{[]int{20, 201}, []int{1}, "the descriptors of agent[7] on h1 are 201, and 200 should do"},
	} {
		g := growth{}
		var got []string
		for step, n := range tt.counts {
			got = append(got, g.check("h1", fmt.Sprintf("agent[7] descriptors %d\nsomething else\n", n), slices.Contains(tt.jumps, step))...)
		}
		if strings.Join(got, "; ") != tt.want {
			t.Errorf("%v: got %q", tt.counts, got)
		}
	}
}
