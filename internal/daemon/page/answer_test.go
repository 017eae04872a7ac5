package page_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"suffrage/fitness"
	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// fixedState is a page.Source with one state.
type fixedState fleet.State

func (l fixedState) Look(context.Context) (fleet.State, error) { return fleet.State(l), nil }

// render returns a page about a state.
func render(t *testing.T, l fleet.State, path string) *html.Node {
	t.Helper()
	h := page.New(page.Options{Source: fixedState(l), History: &page.History{}, Host: "h1", Log: slog.New(slog.DiscardHandler)})
	answer := get(h, "GET", "localhost", path)
	if answer.Code != 200 {
		t.Fatalf("%s: status %d: %s", path, answer.Code, answer.Body)
	}
	doc, err := html.Parse(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

// find returns the first element with an attribute, or an empty one.
func find(in *html.Node, key, value string) *html.Node {
	for n := range in.Descendants() {
		if slices.Contains(n.Attr, html.Attribute{Key: key, Val: value}) {
			return n
		}
	}
	return &html.Node{}
}

func classesOf(n *html.Node) []string {
	for _, a := range n.Attr {
		if a.Key == "class" {
			return strings.Fields(a.Val)
		}
	}
	return nil
}

// textOf returns the words in a node.
func textOf(n *html.Node) string {
	var b strings.Builder
	for d := range n.Descendants() {
		if d.Type == html.TextNode {
			b.WriteString(d.Data)
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// forEachState runs a test in each of pagetest.States, and in some more.
func forEachState(t *testing.T, test func(t *testing.T, l fleet.State)) {
	all := map[string]pagetest.Fleet{
		"second-cluster": {OldCluster: "h5"}, "slow-disks": {SlowDisks: true}, "no-spare": {Hosts: 3, Slow: "h3"},
		"slow-standby": {Slow: "h5"}, "k3s-laptops": pagetest.Laptops,
	}
	maps.Copy(all, pagetest.States)
	for name, f := range all {
		t.Run(name, func(t *testing.T) { test(t, f.Look(time.Now().UTC())) })
	}
}

func TestAnswerHasTheWordsOfStatus(t *testing.T) {
	forEachState(t, func(t *testing.T, l fleet.State) {
		var status strings.Builder
		answer := view.NewAnswer(l)
		answer.Print(&status)
		answer.PrintMode(&status)

		doc := render(t, l, "/")
		_, got, _ := strings.Cut(textOf(find(doc, "id", "answer")), " ") // without the glyph
		got += " " + textOf(find(doc, "id", "mode"))
		if want := strings.Join(strings.Fields(status.String()), " "); !strings.EqualFold(got, want) {
			t.Errorf("the web UI says\n%s\nstatus says\n%s", got, want)
		}
	})
}

func TestHeadlineIsNotGreenAboveAnUnfitVoter(t *testing.T) {
	forEachState(t, func(t *testing.T, l fleet.State) {
		isGreen := slices.Contains(classesOf(find(render(t, l, "/"), "id", "answer")), "fine")
		for _, m := range l.Inputs.View.Voters() {
			if isGreen && view.VerdictOf(l.Decision, m.Host).Status == fitness.Unfit {
				t.Errorf("the headline is green, and %s is unfit", m.Host)
			}
		}
	})

	healthy := render(t, pagetest.States["healthy"].Look(time.Now()), "/")
	if !slices.Contains(classesOf(find(healthy, "id", "answer")), "fine") {
		t.Error("the headline of a healthy fleet is not green")
	}
}

// The table, the picture and the host's page give a host the word of status, and one colour.
func TestAHostHasOneColour(t *testing.T) {
	colours := map[string]string{"fit": "good", "marginal": "warn", "unfit": "bad", "down": "bad", "measuring": "calm"}
	ofSeverity := [...]string{"good", "calm", "warn", "bad"}
	forEachState(t, func(t *testing.T, l fleet.State) {
		first := render(t, l, "/")
		for host, verdict := range view.NewAnswer(l).Verdicts {
			want := cmp.Or(colours[verdict.Word], ofSeverity[verdict.Severity])

			own := find(render(t, l, "/hosts/"+host), "id", "main")
			for where, n := range map[string]*html.Node{"the table": find(first, "data-key", "h-"+host), "its page": own} {
				if got := textOf(find(n, "class", "state "+want)); !strings.HasSuffix(got, " "+verdict.Word) {
					t.Errorf("%s is %s, but in %s the colour %s has %q", host, verdict.Word, where, want, got)
				}
				if want == "good" && textOf(find(n, "class", "state bad")) != "" || want == "bad" && textOf(find(n, "class", "state good")) != "" {
					t.Errorf("%s is red and green in %s", host, where)
				}
			}
			if got := classesOf(find(first, "data-key", "n-"+host)); !slices.Contains(got, want) {
				t.Errorf("%s is %s, and %v in the picture", host, verdict.Word, got)
			}
		}
	})
}

var writeTime = regexp.MustCompile(`(?i)writes? (takes?|took|time:) [0-9.]+ .?s|instead of [0-9.]+ .?s`)

// The operations in these states have write times of their own.
func TestFirstPageHasOneTimeForAWrite(t *testing.T) {
	forEachState(t, func(t *testing.T, l fleet.State) {
		doc := render(t, l, "/")
		if folded := find(doc, "id", "why"); folded.Parent != nil {
			folded.Parent.RemoveChild(folded)
		}

		want := view.NewAnswer(l).Write.Time
		got := writeTime.FindAllString(textOf(doc), -1)
		if len(got) > 1 || want != "" && (len(got) == 0 || !strings.HasSuffix(got[0], want)) {
			t.Errorf("status has %q, and the web UI %q", want, got)
		}
	})
}

func TestAnswerAndHostsNeedNoGlossary(t *testing.T) {
	forEachState(t, func(t *testing.T, l fleet.State) {
		doc := render(t, l, "/")
		shown := textOf(find(doc, "id", "answer")) + textOf(find(doc, "class", "two"))
		jargon := []string{"p99", "wal_fsync", "backend_commit", "rtt", "[hold]"}
		for _, r := range l.Decision.Refusals {
			if strings.Contains(string(r.Code), "-") {
				jargon = append(jargon, " "+string(r.Code))
			}
		}
		for _, word := range jargon {
			if strings.Contains(shown, word) {
				t.Errorf("%q is in: %s", word, shown)
			}
		}
	})
}

func TestHostPageBlamesTheSlowPeer(t *testing.T) {
	l := pagetest.Fleet{Slow: "h3"}.Look(time.Now())
	for host, want := range map[string]string{"h1": "Round trip to h3 slow because of h3", "h3": "Round trip to h1 ✕ past limit"} {
		if got := textOf(render(t, l, "/hosts/"+host)); !strings.Contains(got, want) {
			t.Errorf("the page of %s lacks %q: %s", host, want, got)
		}
	}
}

func TestHostChartsMarkAChangeOfTheMembers(t *testing.T) {
	mark := func(f pagetest.Fleet) []html.Attribute {
		return find(render(t, f.Look(time.Now()), "/hosts/h1"), "class", "change").Attr
	}
	// 32 of the 100 samples are from after the change, and each is 3 wide.
	if got := mark(pagetest.Fleet{Young: true}); !slices.Contains(got, html.Attribute{Key: "d", Val: "M204 0V84"}) {
		t.Errorf("the mark is %v", got)
	}
	if got := mark(pagetest.Fleet{}); got != nil {
		t.Errorf("the members are a month old, and there is the mark %v", got)
	}
}

func TestPageNamesPodsOnFormerServers(t *testing.T) {
	h, _ := handler(pagetest.Fleet{FormerServers: fleet.FormerServers{{Host: "h4", Pods: "shop/db-0 (emptyDir)"}, {Host: "h5"}}})
	const want = "Former servers still run pods.</b> h4: shop/db-0 (emptyDir). Before you switch them off"
	if got := get(h, "GET", "127.0.0.1:7403", "/").Body.String(); !strings.Contains(got, want) {
		t.Errorf("the web UI shows:\n%s", got)
	}
}

func TestPageAdvisesBestUnlessItWouldBeRefused(t *testing.T) {
	for _, hasSkew := range []bool{false, true} {
		l := pagetest.Laptops.Look(time.Now())
		if hasSkew {
			l.Inputs.View.Members[1].Version = "3.7.99"
			l.Decision = membership.Decide(l.Inputs)
		}
		got := textOf(find(render(t, l, "/"), "id", "answer"))
		if advises := strings.Contains(got, membership.BestAdvice(l.Decision.Mode).Plain()); advises == hasSkew {
			t.Errorf("version skew: %t; the web UI advises best: %t\n%s", hasSkew, advises, got)
		}
	}
}

func TestSilentHostHasNoMadeUpFacts(t *testing.T) {
	l := pagetest.Fleet{Silent: "h3"}.Look(time.Now())
	l.Inputs.View.Hosts[2].Facts, l.Inputs.View.Hosts[2].Software = fitness.Facts{}, ""
	facts := textOf(find(render(t, l, "/hosts/h3"), "class", "facts"))
	if strings.Contains(facts, "0 KiB") || strings.Count(facts, "not known") != 3 {
		t.Error(facts)
	}
}

func TestNoUndoIsOfferedAfterTheRemoval(t *testing.T) {
	l := pagetest.States["swap"].Look(time.Now())
	if brake := textOf(find(render(t, l, "/"), "id", "brake")); !strings.Contains(brake, "operations undo") {
		t.Errorf("before the removal: %s", brake)
	}
	in := &l.Inputs
	newcomer := &in.View.Members[2] // in place of h3
	newcomer.ID, newcomer.Name, newcomer.Host, newcomer.PeerURLs = "4", "h4", "h4", []string{in.Open.InPeer}
	in.Open.InMember = newcomer.ID
	in.Open.Steps = append(in.Open.Steps, membership.StepRecord{Name: "remove", Begun: in.Now})
	l.Decision = membership.Decide(*in)
	if why := fmt.Sprint(membership.WhyNotUndo(*in)); !strings.Contains(why, "the member of h3 is removed") {
		t.Fatalf("this is not the situation: %s", why)
	}
	if brake := textOf(find(render(t, l, "/"), "id", "brake")); strings.Contains(brake, "undo") {
		t.Errorf("after the removal: %s", brake)
	}
}
