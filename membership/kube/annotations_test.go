package kube

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// What is written on Nodes is what the admission policies let through: one annotation
// more, and none of the patch is taken.
func TestPolicies(t *testing.T) {
	for _, file := range []string{"kubernetes/nodes.yaml", "kubernetes-k3s/kustomization.yaml"} {
		text, err := os.ReadFile("../../deploy/" + file)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range Reported() {
			if short := strings.TrimPrefix(name, "suffrage.io/"); !strings.Contains(string(text), `"`+short+`"`) {
				t.Errorf("%s does not let %s through", file, name)
			}
		}
	}
}

// The page names every annotation and every reason of an Event.
func TestPage(t *testing.T) {
	text, err := os.ReadFile("../../docs/4-operate/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Concat(Reported(), Reasons(), []string{Eligible, Pinned}) {
		if !strings.Contains(string(text), "`"+name+"`") {
			t.Errorf("docs/4-operate/kubernetes.md does not have %s", name)
		}
	}
	for _, reason := range Reasons() {
		if eventActions[reason] == "" {
			t.Errorf("%s has no action, which an Event needs", reason)
		}
	}
}

func view(hosts, voters int) (v membership.View) {
	for i := range hosts {
		h := fmt.Sprintf("h%d", i+1)
		v.Hosts = append(v.Hosts, membership.Host{Name: h})
		if i < voters {
			v.Members = append(v.Members, membership.Member{ID: h, Host: h, Responding: true, Leader: "h1"})
		}
	}
	return v
}

func TestAnnotationsOf(t *testing.T) {
	now := time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	op := membership.Operation{ID: "op-1", Out: "h3", In: "h4", Steps: []membership.StepRecord{{Name: "soak", Begun: now}}}
	quorumLost := view(4, 3)
	quorumLost.Error = "no quorum"
	learner := view(4, 4)
	learner.Members[3].Learner = true
	for _, c := range []struct {
		why  string
		view membership.View
		d    membership.Decision
		node string
		want string // role, decision, operation
	}{
		{"a voter knows of the decision", view(4, 3), membership.Decision{Kind: membership.Steady}, "h2", "voter|steady|"},
		{"a standby that it does not name does not", view(4, 3), membership.Decision{Kind: membership.Steady}, "h4", "standby||"},
		{"a refusal names it", view(4, 3), membership.Decision{Kind: membership.Refused, Refusals: []membership.Refusal{{Code: "pair-unreachable", Subject: "h1,h4"}, {Code: "paused"}}},
			"h4", "standby|refused: pair-unreachable(h1,h4) paused|"},
		{"a voter is one also while marks cannot be read", quorumLost, membership.Decision{Kind: membership.Steady}, "h2", "voter|steady|"},
		{"nobody is a standby then", quorumLost, membership.Decision{Kind: membership.Steady}, "h4", "||"},
		{"with no member known all hosts know", view(4, 0), membership.Decision{Kind: membership.Refused, Refusals: []membership.Refusal{{Code: "no-leader"}}}, "h4", "standby|refused: no-leader|"},
		{"a learner", learner, membership.Decision{Kind: membership.StepNext, Operation: &op, Step: &membership.Act{}}, "h4",
			"learner|swap h3 → h4 is under way|swap h3 → h4: soak since 2026-07-01T12:00:00Z (op-1)"},
		{"a step that waits for something says for what", view(4, 3),
			membership.Decision{Kind: membership.StepNext, Operation: &op, Step: &membership.Act{Verb: membership.Wait, Host: "h4"}, Refusals: []membership.Refusal{{Code: "no-leader"}}},
			"h1", "leader|step wait(h4) no-leader|"},
		{"a host that is not in the roster has nothing", view(4, 3), membership.Decision{}, "h9", "||"},
	} {
		s := annotationsOf(membership.Inputs{Now: now, View: c.view}, c.d)[c.node]
		if got := s.text[Role] + "|" + s.text[Decision] + "|" + s.text[Operation]; got != c.want {
			t.Errorf("%s: %s, want %s", c.why, got, c.want)
		}
	}
}

// A verdict flips 1,000 times in a day, and then stays.
func TestEventsFollowLastingChanges(t *testing.T) {
	w := NewWriter(nil, "h1", slog.New(slog.DiscardHandler))
	in := membership.Inputs{Now: time.Now(), View: view(4, 3), Policy: membership.Policy{Period: fitness.Duration(3 * time.Second)}}
	for i := range 1100 {
		in.Now = in.Now.Add(86 * time.Second)
		d := membership.Decision{Kind: membership.Steady, At: in.Now, Verdicts: []fitness.Verdict{{Host: "h3", Status: fitness.Marginal}}}
		if i%2 == 1 || i >= 1000 {
			d.Kind, d.Verdicts[0].Status = membership.Refused, fitness.Unfit
			d.Refusals = []membership.Refusal{{Code: membership.NoCandidate, Since: in.Now}}
		}
		w.Offer(in, d)
	}
	var got []string
	for _, h := range w.waiting {
		got = append(got, h.node+" "+string(h.Kind))
	}
	if want := []string{"h3 VerdictChanged", "h1 DecisionChanged", "h2 DecisionChanged", "h3 DecisionChanged"}; !slices.Equal(got, want) {
		t.Errorf("Events %q, want %q", got, want)
	}
}

// A fleet in which everything swings for hours fills neither memory nor etcd, with
// the API server away for all of it.
func TestFloodIsBounded(t *testing.T) {
	const hosts = 50
	w := NewWriter(nil, "h1", slog.New(slog.DiscardHandler))
	begun := time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	for round := range 4 * 60 {
		in := membership.Inputs{Now: begun.Add(time.Duration(round) * time.Minute), View: view(hosts, 7)}
		d := membership.Decision{Kind: membership.Refused, At: in.Now, Since: in.Now, Refusals: []membership.Refusal{
			{Code: membership.Code(fmt.Sprint("code-", round)), Detail: strings.Repeat("é", 3000), Since: begun}}}
		w.Offer(in, d)
	}
	if len(w.waiting) > maxQueuedEvents || len(w.limits) > hosts || w.dropped == 0 {
		t.Errorf("%d Events wait, %d limits are kept, %d were left out", len(w.waiting), len(w.limits), w.dropped)
	}
	for host, s := range w.desired {
		for name, text := range s.text {
			if len(text) > maxReason {
				t.Errorf("%s: %s has %d bytes", host, name, len(text))
			}
		}
	}
}
