package membership

import (
	"fmt"

	"suffrage/fitness"
)

// waitForSamples is the next step while samples are missing.
var waitForSamples = fmt.Sprintf("wait until every signal has %d samples", fitness.WindowSize)

// notHeldRefusal says that a verdict has not lasted for long enough.
func notHeldRefusal(subject, detail string, v fitness.Verdict, next string) Refusal {
	r := hold(NotHeld, subject, detail, next).withFigure("held", int64(v.Held), fitness.Whole, "1")
	r.Figures[0].Since = v.Since
	return r
}

// timeUntilHeld says how much longer a verdict has to last until it counts.
func (p Policy) timeUntilHeld(v fitness.Verdict) string {
	_, toGo := countHeldSamples(v)
	return p.formatSampleTime(toGo)
}

// countHeldSamples returns for how many samples a verdict has lasted, and how many more it needs. Of several troubles, the one
// that will be whole first counts.
func countHeldSamples(v fitness.Verdict) (held, toGo int) {
	held, toGo = v.Held, fitness.Whole-v.Held
	isFirst := true
	for _, r := range v.Reasons {
		pace := 1
		if r.Signal == fitness.Stall {
			pace = stallPatience
		}
		if needs := pace * (fitness.Whole - r.Held); r.Band == fitness.Over && (isFirst || needs < toGo) {
			held, toGo, isFirst = pace*r.Held, needs, false
		}
	}
	return held, toGo
}

// guardSamples says what is not yet known about the voters. It leaves out voters that do not
// answer: guardVoters and guardAgents name them. Halfway between one voter and three nobody waits for
// new samples.
func guardSamples(a *assessment, _ change) []Refusal {
	if a.isResizeUrgent() {
		return nil
	}
	many := guardCommonCause(a, change{}) != nil
	var out []Refusal
	for _, v := range a.voters {
		if r := a.checkVoterSamples(a.verdict(v), many || a.hasOnlySharedTrouble(v)); r != nil && !a.isVoterSilent(v) {
			out = append(out, *r)
		}
	}
	return out
}

// checkVoterSamples refuses while a voter's probe fails, its samples are missing, or it has been unfit for less
// than a whole window. If its trouble is shared, nobody waits to see whether it lasts.
func (a *assessment) checkVoterSamples(v fitness.Verdict, shared bool) *Refusal {
	missing := only(a.evidence(v.Host, a.voters), func(r fitness.Reading) bool {
		return isUnknown(r) && (r.Peer == "" || a.hosts[r.Peer].Reachable)
	})
	failing := only(missing, fitness.Reading.HasBrokenProbe)
	switch {
	case len(failing) > 0:
		r := owner(ProbeFailing, v.Host, v.Host+" cannot be measured", explainAdvice(v.Host)).withReadings(failing, 3)
		r.Summary += ", because a " + failing[0].Note
		return new(r.about(failing[0].Note))
	case len(missing) > 0:
		return new(hold(SamplesMissing, v.Host, v.Host+" is not fully measured", waitForSamples).withReadings(missing, 3).about("voter"))
	case v.Status == fitness.Unfit && !v.Whole && !shared:
		return new(a.in.Policy.NewTroubleRefusal(v))
	}
	return nil
}

// NewTroubleRefusal says that a voter has been unfit for less than a whole window.
func (p Policy) NewTroubleRefusal(v fitness.Verdict) Refusal {
	next := fmt.Sprintf("wait until %s is fit again, or for %s more", v.Host, p.timeUntilHeld(v))
	held, _ := countHeldSamples(v)
	detail := fmt.Sprintf("%s has been unfit for only %s", v.Host, p.formatSampleTime(held))
	return notHeldRefusal(v.Host, detail, v, next).withDetail(": " + v.Why()).about("voter")
}
