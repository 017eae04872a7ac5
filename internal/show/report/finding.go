package report

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// headline is the question that an owner has, and the verdict in words.
func (a Answer) headline() string {
	const question = "Is it worth switching to active? "
	switch {
	case a.Verdict == AlreadyActive && a.Placement != "":
		return "The mode is active already. Placement best would choose better voters."
	case a.Verdict == AlreadyActive:
		return "The mode is active already."
	case a.Verdict == Yes && a.Placement != "":
		return question + "Yes, with placement " + string(a.Placement) + "."
	}
	return question + map[Verdict]string{
		Yes:          "Yes.",
		LeadIsEnough: "Mode lead is enough, which moves the leader.",
		LeadHelps:    "Mode lead helps, but some clients stay slow.",
		Hardly:       "Hardly: a move would rarely have helped.",
		No:           "No: no vote would have moved.",
		Unmarked:     "Not known: first mark the hosts that may vote.",
		TooEarly:     "Not known yet: less than a day was measured.",
	}[a.Verdict]
}

// finding is a few sentences on one topic.
type finding struct {
	Topic string
	Lines []string
}

func (f *finding) say(format string, args ...any) {
	f.Lines = append(f.Lines, fmt.Sprintf(format, args...))
}

// findings are the reasons for the answer, and then how far it can be trusted.
func (r Report) findings() []finding {
	all := append([]finding{r.Answer.caveat(), r.slowReadFinding(), r.operationFinding()}, r.Answer.voteFindings()...)
	all = append(all, r.planFinding(), r.obstacleFinding(), r.neighbourFinding(), r.podFinding(),
		r.Answer.leaderFinding(), r.Answer.slowServerFinding(), r.troubleFinding(), r.evidenceFinding())
	return slices.DeleteFunc(all, func(f finding) bool { return len(f.Lines) == 0 })
}

// caveat warns of a Yes that rests on less than a day.
func (a Answer) caveat() finding {
	f := finding{Topic: "It is too early to be sure"}
	if a.Verdict == Yes && a.RecordedSeconds < leastTrial.Seconds() {
		f.say("This answer rests on only %s of records. Links and disks change with the hour, so ask again after a day.", text.Period(a.RecordedSeconds))
	}
	return f
}

// placementName completes "with".
func placementName(p membership.Placement) string {
	if p == "" {
		return "the placement that was set"
	}
	return "placement " + string(p)
}

func (a Answer) voteFindings() (out []finding) {
	for _, o := range a.Outcomes {
		out = append(out, a.describe(o))
	}
	rest := finding{Topic: "The votes"}
	switch only := len(a.Outcomes) == 1; {
	case only && a.Outcomes[0].Placement == membership.PlaceByLimits:
		out = append(out, finding{"With placement best", []string{"It would have gained nothing more."}})
	case only && a.Outcomes[0].Placement == membership.PlaceBest && !a.triedLimits:
		out = append(out, finding{"With placement limits", []string{"Not known: Suffrage does not try it while placement best is set."}})
	case only && a.Outcomes[0].Placement == membership.PlaceBest && len(a.Plans) == 0:
		out = append(out, finding{"With placement limits", []string{"No vote would have moved."}})
	case len(a.Outcomes)+len(a.Plans) > 0, a.Verdict == Unmarked:
	case a.RecordedSeconds > 0 && !a.hasStandby:
		rest.say("No vote can move, because every host has one.")
	case a.JudgedSeconds == 0 && !a.VotersChanged.IsZero():
		rest.say("Not known yet: the new voters have not been measured.")
	case a.JudgedSeconds == 0:
		rest.say("Not known: at no time were all voters measured and marked.")
	case a.Verdict == AlreadyActive:
		rest.say("No other voters were clearly better in %s of records.", text.Period(a.JudgedSeconds))
	default:
		rest.say("No other voters would have been clearly better in %s of records.", text.Period(a.JudgedSeconds))
	}
	if len(a.Unmarked) > 0 {
		rest.say("No vote moves to or from a host without a mark: %s.", strings.Join(a.Unmarked, ", "))
	}
	return append(out, rest)
}

func (a Answer) describe(o Outcome) finding {
	f, d := finding{Topic: "With " + placementName(o.Placement)}, o.Destination
	if warning := d.GatheringWarning(); warning != nil {
		f.say("Note that %s", warning)
	}
	if o.wasPursued {
		f.say("Suffrage chose the voters %s, and has not reached them.", strings.Join(d.Voters, ", "))
	} else {
		f.say("The voters would have become %s.", strings.Join(d.Voters, ", "))
	}
	f.say("That takes about %s: swap %s.", text.Period(d.Takes.Std().Seconds()), list(d.Swaps, membership.Exchange.String))
	switch gain := d.Gain(); {
	case gain != "":
		f.say("On average %s.", gain)
	case d.After.Write > 0:
		f.say("Writes would not get faster. The move replaces an unfit voter.")
	default:
		f.say("What writes would gain is not known.")
	}
	f.say("There were better voters %s", a.howLong(o.Seconds, o.Span))
	if len(o.Refusals) > 0 && o.Refusals[0].Seconds >= o.Seconds/2 {
		f.say("For %s of that, a swap had to wait. The table of refusals says why.", text.Period(o.Refusals[0].Seconds))
	}
	return f
}

// howLong ends a sentence with a share of the time, and when it was last so.
func (a Answer) howLong(seconds float64, s Span) string {
	return fmt.Sprintf("%s of the time, last on %s.", percent(seconds, a.RecordedSeconds), stamp(s.Last))
}

func (r Report) obstacleFinding() finding {
	f := finding{Topic: "Fix first"}
	if len(r.Obstacles) > 0 {
		f.say("Mode active would refuse or undo a change of these hosts.")
		f.Lines = append(f.Lines, r.Obstacles...)
	}
	return f
}

func (r Report) neighbourFinding() finding { return finding{Topic: "May break", Lines: r.Neighbours} }

func (r Report) podFinding() finding {
	f := finding{Topic: "Your pods"}
	if len(r.StayingPods) > 0 {
		f.say("These pods would keep running on their host, but none could restart until its K3s is back.")
		f.Lines = append(f.Lines, r.StayingPods...)
	}
	return f
}

func (r Report) planFinding() finding {
	f := finding{Topic: "Plans"}
	plans := r.Answer.Plans
	for _, p := range plans[:min(3, len(plans))] {
		f.say("Suffrage planned to %s for %s", p.Move, r.Answer.howLong(p.Seconds, p.Span))
	}
	if r.Answer.plansSwap() && len(r.Answer.Outcomes) == 0 { // an outcome has a write time already
		f.say("%s", slowWrite("A slow write through the slowest voter", r.Effect.Commit.Led))
	}
	return f
}

// plansSwap reports whether one of the plans without a destination is a swap.
func (a Answer) plansSwap() bool {
	return slices.ContainsFunc(a.Plans, func(p MoveSpan) bool { return p.Out != "" && p.In != "" })
}

func (a Answer) leaderFinding() finding {
	f := finding{Topic: "The leader"}
	if len(a.Leaders) > 0 {
		l := a.Leaders[0]
		f.say("%s would have led better than %s for %s", l.To, l.From, a.howLong(l.Seconds, l.Span))
		if !a.plansSwap() && len(a.Outcomes) == 0 { // one write time is enough
			f.say("%s", slowWrite("A slow write", a.Writes))
		}
	}
	return f
}

// slowWrite compares two medians of the p99.
func slowWrite(which string, c Compared) string {
	switch before, after := c.Before.Median, c.After.Median; {
	case after == 0 || after == fitness.Inf:
		return "What writes would gain is not known."
	case before == fitness.Inf:
		return which + " would take " + figure(after) + " instead of waiting for lost packets."
	default:
		return which + " would take " + figure(after) + " instead of " + figure(before) + "."
	}
}

func (r Report) troubleFinding() finding {
	f, e := finding{Topic: "Trouble"}, r.Effect
	if len(e.Voters) > 0 {
		f.say("Unfit voters: %s.", list(e.Voters, func(v UnfitVoter) string { return v.Host + " for " + text.Period(v.Unfit.Seconds) }))
		if e.StoodBySeconds == 0 && len(r.Shared)+len(r.WithBest) == 0 {
			f.say("No fit, eligible host stood by to take a vote.")
		}
	}
	unmeasured := slices.DeleteFunc(slices.Clone(r.Hosts), func(h Host) bool { return h.Voter.Unknown < max(1, leastShare*r.RecordedSeconds) })
	if len(unmeasured) > 0 {
		f.say("Voters without measurements: %s.", list(unmeasured, func(h Host) string { return h.Host + " for " + text.Period(h.Voter.Unknown) }))
	}
	for _, s := range r.Shared {
		f.say("For %s the voters missed the limit for %s. No host that may vote did clearly better.",
			text.Period(s.Seconds), signalInWords(s.Signal))
	}
	if r.Asked.Seconds > 0 {
		f.say("Suffrage waited for you for %s. The table of refusals says why.", text.Period(r.Asked.Seconds))
	}
	return f
}

// signalInWords completes "the limit for".
func signalInWords(s fitness.Signal) string {
	switch spec := s.Spec(); {
	case s == fitness.WALFsync:
		return "syncs of the disk"
	case s == fitness.BackendCommit:
		return "commits to the disk"
	case s == fitness.Stall:
		return "stalls"
	case spec.Pair:
		return "round trips"
	default:
		return strings.ToLower(spec.Name)
	}
}

func (r Report) evidenceFinding() finding {
	f := finding{Topic: "The evidence"}
	f.say("The period is %s to %s (UTC).", stamp(r.From), stamp(r.To))
	f.say("It has records of %s.", list(r.Modes, func(m ModeSpan) string { return text.Period(m.Seconds) + " in mode " + m.Mode }))
	if r.UnknownSeconds >= 1 {
		f.say("%s (%s) are not known: no controller led, or its timeline is missing.", text.Period(r.UnknownSeconds), r.share(r.UnknownSeconds))
	}
	if at := r.Answer.VotersChanged; !at.IsZero() {
		f.say("The voters changed on %s. The answer counts the time since.", stamp(at))
	}
	f.Lines = append(f.Lines, describeSources(r.Sources)...)
	if r.Unread > 0 {
		f.say("Left out: %s that could not be read.", text.Count(r.Unread, "line"))
	}
	if r.Disordered > 0 {
		f.say("Left out: %s out of order, because a clock was wrong.", text.Count(r.Disordered, "line"))
	}
	if r.Left > 0 {
		f.say("Left out: %d hosts and series. A report has room for %d and %d.", r.Left, maxHosts, maxSeries)
	}
	return f
}

// describeSources names the timelines that were read, and then each one that is missing.
func describeSources(sources []Source) []string {
	var read, missing []string
	for _, s := range sources {
		if s.Files > 0 {
			read = append(read, s.Name)
		}
		switch {
		case s.Error != "" && s.Files > 0:
			missing = append(missing, "Only partly collected from "+s.Name+": "+s.Error)
		case s.Error != "":
			missing = append(missing, "Not collected from "+s.Name+": "+s.Error)
		}
	}
	if len(read) == 0 {
		return missing
	}
	return append([]string{"Timelines were read from " + strings.Join(read, ", ") + "."}, missing...)
}

// list joins the first things, and counts the rest.
func list[T any](things []T, name func(T) string) string {
	const most = 7
	var names []string
	for _, t := range things[:min(most, len(things))] {
		names = append(names, name(t))
	}
	if len(things) > most {
		names = append(names, fmt.Sprintf("and %d more", len(things)-most))
	}
	return strings.Join(names, ", ")
}

// method explains the figures on the page itself.
var method = []string{
	"The leading controller records what it sees and decides: each change within about ten seconds, and otherwise once a minute. A record counts until the next one. If that comes later than announced, the time between them is not known. It counts neither as good nor as bad.",
	"The answer counts the time since the voters last changed. It is yes if a placement had better voters for at least 1 % of that time. It is no only after a day in which all voters were measured and marks allowed a move.",
	"Write times are calculated from pings and disk probes. No client measured them, and they cover only etcd's part. " +
		"A write goes to the leader, and is done when the leader, a majority and the client's own server have it on disk. " +
		"Clients are taken to be at all voters alike. A standby's disk was measured without etcd's own load.",
	"The mean write time comes from each host's record of the two days before. A slow write (p99) adds up the p99 of each part over the newest 100 samples, so most writes are faster. Medians are rounded up by at most 5 %.",
	"An operation's write times before and promised are such means. The one just after uses the medians of one window after the change.",
	advice.Textf("The report cannot say how many swaps would have followed the first ones, or whether a write would have failed. To see the reasons for one decision, run %s.",
		advice.Run("suffrage replay")).String(),
}
