package membership_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// jargon matches what the first screen must not have outside a command: a key, a code, an ID or a machine's timestamp.
func jargon(t *testing.T) *regexp.Regexp {
	words := []string{`p99`, `p50`, `\[(hold|owner|reject)`, `\d{4}-\d\d-\d\dT`, `\d{8}t\d{6}`, `operation o\w*\d`, `%!`, `somebody or`}
	for _, s := range fitness.Signals() {
		if name := string(s.Signal); name != "memory" && name != "clock" { // those are words too
			words = append(words, `\b`+name+`\b`)
		}
	}
	verbs := []string{"save-snapshot", "store-swap", "add-learner", "start-member", "move-leader", "announce-removal",
		"request-removal", "withdraw-removal", "remove-member"}
	for _, name := range slices.Concat(membership.AllCodes(t), membership.StepNames(), verbs) {
		if strings.Contains(name, "-") {
			words = append(words, `\b`+name+`\b`)
		}
		words = append(words, `\b`+name+`\(`)
	}
	return regexp.MustCompile(strings.Join(words, "|"))
}

var (
	linkToManual = regexp.MustCompile(`docs/\S+`)
	stepNumber   = regexp.MustCompile(`^(Step \d+ of \d+:|Now) `)
)

func explain(in membership.Inputs) (membership.Decision, []diagnosis.Item) {
	d := membership.Decide(in)
	x := diagnosis.Explain(diagnosis.Facts{Inputs: in, Decision: d, Quorum: diagnosis.Quorum(in)})
	if x.Outage != nil {
		return d, append([]diagnosis.Item{*x.Outage}, x.Items...)
	}
	return d, x.Items
}

// wordsOf returns what an item says, without its commands.
func wordsOf(item diagnosis.Item) string {
	var words strings.Builder
	for _, part := range slices.Concat(append(item.Steps, item.Text())...) {
		words.WriteString(part.Words + " ")
	}
	return linkToManual.ReplaceAllString(words.String(), "")
}

// The scripts give every code (TestEveryCodeIsGivenByAScript). Each situation is also told after it has lasted two hours.
func TestEverySituationIsToldPlainly(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	forbidden, codes := jargon(t), map[string]bool{}
	membership.EachSituation(t, func(t *testing.T, where string, in membership.Inputs) {
		first, _ := explain(in)
		later := in
		later.Previous = first.Remember()
		for i := range later.Previous.Refusals {
			later.Previous.Refusals[i].Since = in.Now.Add(-2 * time.Hour)
		}

		for _, in := range []membership.Inputs{in, later} {
			d, items := explain(in)
			for _, item := range items {
				t.Logf("%s: %s %s → %s", where, item.Severity, item.Text(), item.Steps)
				if word := forbidden.FindString(wordsOf(item)); word != "" {
					t.Errorf("%s: %q is jargon: %s → %s", where, word, item.Text(), item.Steps)
				}
			}

			for _, r := range diagnosis.WithoutConsequences(d.Refusals) {
				isTold := slices.ContainsFunc(items, func(item diagnosis.Item) bool { return slices.Contains(item.Codes, r.Code) })
				if !isTold && r.Kind != membership.Hold {
					t.Errorf("%s: nothing tells of %s", where, r)
				}
			}
			for _, r := range slices.Concat(d.Refusals, d.OfLeader()) {
				codes[string(r.Code)] = true
				if r.Summary == "" || forbidden.MatchString(linkToManual.ReplaceAllString(r.Summary, "")) {
					t.Errorf("%s: %s has no plain sentence: %q", where, r.Code, r.Summary)
				}
			}
		}
	})

	// Only commands give these, and print them with their codes.
	notInDecisions := []membership.Code{membership.OlderVersion, membership.OperationOpen}
	for _, code := range membership.AllCodes(t) {
		if !codes[code] && !slices.Contains(notInDecisions, membership.Code(code)) {
			t.Errorf("no decision has %s, so its sentence was not checked", code)
		}
	}
}

func TestEveryStepHasItsOwnPlainSentence(t *testing.T) {
	forbidden, said := jargon(t), map[string]string{}
	for _, step := range append(membership.StepNames(), "lease", "of a newer version") {
		op := membership.Operation{Out: "h3", In: "h4", Steps: []membership.StepRecord{{Name: step, Begun: time.Unix(1, 0)}}}
		if step == "turn-back" {
			op.TurnedBack = "nothing could be changed within 5m0s: voter-lagging(h1): h1 is behind"
		}

		progress := membership.DescribeProgress(membership.Inputs{}, membership.Decision{Operation: &op})
		sentence := stepNumber.ReplaceAllString(progress, "")
		if forbidden.MatchString(progress) || said[sentence] != "" {
			t.Errorf("%s: %q has jargon, or is the sentence of %q", step, progress, said[sentence])
		}
		said[sentence] = step
	}
}
