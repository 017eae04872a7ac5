package membership_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// These tests are here because no other package can import the situations of the scripts.

func stateOf(in membership.Inputs) fleet.State {
	l := fleet.State{Inputs: in, Decision: membership.Decide(in)}
	l.FinishAdvice()
	return l
}

// lasting returns a situation after its refusals have held for two hours.
func lasting(in membership.Inputs) membership.Inputs {
	in.Previous = membership.Decide(in).Remember()
	for i := range in.Previous.Refusals {
		in.Previous.Refusals[i].Since = in.Now.Add(-2 * time.Hour)
	}
	return in
}

func screenOf(a view.Answer) string {
	var out strings.Builder
	a.Print(&out)
	return out.String()
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func stepsOf(a view.Answer) (steps []advice.Text) {
	for _, item := range a.Items {
		steps = append(steps, item.Steps...)
	}
	return steps
}

// The properties read the screen as its owner would, so they depend on no field that has put it together.
var (
	plainOffer  = regexp.MustCompile(`(?:^|\. )(?:With the placement best, )?((?:h\d+(?:, | and )?)+) could take`)
	plannedMove = regexp.MustCompile(`(?:about to|would) move h\d+'s vote to (h\d+)`)
	hostName    = regexp.MustCompile(`h\d+`)
	reassurance = regexp.MustCompile(`You need not do anything|Nothing needs doing|knows of nothing that you should do`)
	loss        = regexp.MustCompile(`[Aa]fterwards losing|stop the API server|reverses the swap|After such a move|cannot be measured`)
	afterWait   = regexp.MustCompile(`Once that (is over|has changed)|If the trouble lasts|; if there is none|then starts by itself`)
	shortage    = regexp.MustCompile(`(h\d+) (?:has too little memory|is short of memory)`)
	safeMemory  = regexp.MustCompile(`but safe on ((?:h\d+(?:, )?)+)`)
	measuring   = regexp.MustCompile(`still measuring ((?:h\d+(?:, | and )?)+)`)
	refusedSwap = regexp.MustCompile(`to swap (anyway|now): the swap is not possible`)
)

// hostsIn returns the hosts in the first group of each match.
func hostsIn(pattern *regexp.Regexp, text string) (hosts []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		hosts = append(hosts, hostName.FindAllString(match[1], -1)...)
	}
	return hosts
}

// findContradictions returns what is wrong with a screen.
func findContradictions(a view.Answer) (wrong []string) {
	check := func(isWrong bool, what string) {
		if isWrong {
			wrong = append(wrong, what)
		}
	}
	said := oneLine(screenOf(a))

	for _, item := range a.Items {
		for _, host := range slices.Concat(hostsIn(plainOffer, item.Response), hostsIn(plannedMove, item.Response)) {
			check(strings.Contains(said, host+" cannot get a vote"), "it offers "+host+", and refuses it")
		}
		waits := slices.ContainsFunc(item.Steps, func(step advice.Text) bool { return strings.HasPrefix(step.Plain(), "wait ") })
		steps := advice.Text(slices.Concat(item.Steps...)).Plain()
		check(waits && !afterWait.MatchString(item.Response+steps), "a wait does not say what follows")
	}

	check(refusedSwap.MatchString(said), "it offers a swap, and refuses it")

	if reassurance.MatchString(said) {
		check(len(stepsOf(a)) > 0, "it reassures beside a step")
		check(loss.MatchString(said), "it reassures beside a loss")
		check(a.Severity == diagnosis.Danger, "it reassures beside a danger")
		for host, v := range a.Verdicts {
			check(v.Why == "a probe fails", "it reassures although a probe fails on "+host)
		}
	}
	stops := slices.ContainsFunc(stepsOf(a), func(step advice.Text) bool {
		return step.Has("suffrage", "operations") && !step.Has("suffrage", "operations", "show") && step.Risk() == ""
	})
	check(stops && strings.Contains(said, "needs nothing from you"), "an operation needs nothing, and is to be stopped")

	for _, host := range hostsIn(shortage, said) {
		check(slices.Contains(hostsIn(safeMemory, said), host), "the memory of "+host+" is too little, and safe")
	}
	for _, host := range hostsIn(measuring, said) {
		check(a.Verdicts[host].Word == "unfit", host+" is unfit, and still measured")
	}
	return wrong
}

func checkAgreement(t interface{ Errorf(string, ...any) }, where string, in membership.Inputs) {
	for _, in := range []membership.Inputs{in, lasting(in)} {
		a := view.NewAnswer(stateOf(in))
		if wrong := findContradictions(a); wrong != nil {
			t.Errorf("%s: %s:\n%s", where, strings.Join(wrong, "; "), screenOf(a))
			return
		}
	}
}

func TestEveryScreenAgreesWithItself(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	membership.EachSituation(t, func(t *testing.T, where string, in membership.Inputs) {
		checkAgreement(t, where, in)
	})
}

func TestScreensOfRandomFleetsAgreeWithThemselves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := membership.AnyFleet(t)
		in.Policy.Mode = rapid.SampledFrom([]string{membership.DryRun, membership.LeadOnly, membership.Active}).Draw(t, "mode")
		in.Policy.Placement = rapid.SampledFrom([]membership.Placement{membership.PlaceByLimits, membership.PlaceBest}).Draw(t, "placement")
		checkAgreement(t, "a random fleet", in)
	})
}
