package diagnosis

import (
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/membership"
)

// Write is the one figure for the time of a write that all views show. It is the zero value if that time is unknown, or if
// writes fail.
type Write struct {
	// Time is the figure with its unit: "240 ms".
	Time string
	// IsBefore is set during an operation. The figure is then from before it began.
	IsBefore bool
	// Sentence has the figure, and says whose clients wait much longer.
	Sentence string
	// IsTold is set if an item has that sentence.
	IsTold bool

	// recent is the figure if it comes from the last minute, like those of a leader move.
	recent fitness.Figure
}

// findWrite chooses the figure. It is the measured one if reads are slow. Beside a gain it is the mean with which the gain is
// compared, unless writes are much slower now. Otherwise it is the median of the last minute.
func findWrite(f Facts) Write {
	d := f.Decision
	if f.Quorum.State != membership.ServiceSafe && f.Quorum.State != membership.ServiceEdge {
		return Write{}
	}
	if d.Operation != nil && !IsOperationOver(f.Inputs) {
		return writeBefore(*d.Operation)
	}

	if slow := d.SlowReads(); len(slow) > 0 {
		return describeSlowReads(slow)
	}

	recent := findRecentWrite(f)
	for _, to := range []*membership.Destination{d.Destination, d.WithBest, d.OutOfReach} {
		if to != nil && to.IsFaster() && to.Before.Write > 0 {
			return describeMeanWrite(to.Before, recent)
		}
	}
	return recent
}

// describeMeanWrite speaks of the past if writes are much slower or faster now, because the mean comes from the hosts' records.
func describeMeanWrite(mean membership.WriteCost, now Write) Write {
	took := mean.Write.Text("s")
	if now.recent > 2*mean.Write && membership.ClearlyFaster(now.recent, mean.Write) {
		now.Sentence += " The long-term average is " + took + "."
		return now
	}
	if isOver := now.recent > 0 && mean.Slowest.Host == "" && mean.Write > 2*now.recent; isOver {
		return Write{Time: took, Sentence: "Writes are faster at the moment, but on average they have taken " + took + "."}
	}
	return Write{Time: took, Sentence: "A write takes " + took + " on average" + describeSlowest(mean.Slowest) + "."}
}

// findRecentWrite returns the median of the last minute.
func findRecentWrite(f Facts) Write {
	d := f.Decision
	if d.Leadership == nil {
		return Write{}
	}
	leader := leaderOf(f.Inputs.View)
	i := slices.IndexFunc(d.Leadership.Writes, func(w membership.WriteTime) bool { return w.Leader == leader && w.Most < fitness.Inf })
	if i < 0 {
		return Write{}
	}

	now := d.Leadership.Writes[i]
	if move := d.Leadership.Move; move != nil && membership.ClearlyFaster(move.Before, move.After) { // its reason has that figure
		now.Most = move.Before
	}
	w := Write{Time: now.Most.Text("s"), recent: now.Most}
	switch source, slow := d.Leadership.Source, now.Slowest; {
	case source != "":
		w.Sentence = fmt.Sprintf("Without disks, and by %s, a write takes up to %s.", source, w.Time)
	case slow.Host != "":
		w.Sentence = fmt.Sprintf("Most writes take %s, but those through %s take %s.", w.Time, slow.Host, slow.Write.Text("s"))
	default:
		w.Sentence = "A write takes " + w.Time + "."
	}
	return w
}

// writeBefore has the figures that an operation stored when it began. The present ones change with each of its steps.
func writeBefore(op membership.Operation) Write {
	times := op.WriteTimes()
	if times.Before == 0 {
		return Write{}
	}

	w := Write{Time: times.Before.Text("s"), IsBefore: true}
	w.Sentence = "Before this change a write took " + w.Time
	switch {
	case op.TurnedBack != "":
	case times.AtDestination > 0:
		w.Sentence += ", and it should take " + times.AtDestination.Text("s") + " after the last swap"
	case times.Promised > 0:
		w.Sentence += ", and it should take " + times.Promised.Text("s") + " afterwards"
	}
	w.Sentence += "."
	return w
}

func describeSlowest(s membership.SlowServer) string {
	if s.Host == "" {
		return ""
	}
	return ", and " + s.Write.Text("s") + " through " + s.Host
}

// leaderOf returns the host that leads, or "".
func leaderOf(v membership.View) string {
	for _, m := range v.Voters() {
		if m.ID == v.Leader() {
			return m.Host
		}
	}
	return ""
}

// tellWrite adds the time of a write to an item, unless another one has it.
func (e *explainer) tellWrite(item *Item) {
	if !e.write.IsTold && e.write.Sentence != "" {
		item.tell(e.write.Sentence)
		e.write.IsTold = true
	}
}

// describeGain says what a write would take with other voters. It is empty if they are no faster.
func describeGain(to *membership.Destination) string {
	const leastGain = 1.05
	switch {
	case !to.IsFaster():
		return ""
	case to.Before.Write <= leastGain*to.After.Write:
		return fmt.Sprintf("While a voter is down, writes would then need %s instead of %s.",
			to.After.Degraded.Text("s"), to.Before.Degraded.Text("s"))
	}

	gain := "A write would then take " + to.After.Write.Text("s") + describeSlowest(to.After.Slowest) + "."
	if alone := to.AfterLeaderMove.Write; alone > 0 {
		gain += " A move of the leader alone would give " + alone.Text("s") + "."
	}
	return gain
}

// describeMove says what a write would take after a leader move. It is empty if that cannot be compared with this figure.
func (w Write) describeMove(move *membership.LeaderMove) string {
	if !membership.ClearlyFaster(w.recent, move.After) {
		return ""
	}
	return "A write would then take " + move.After.Text("s") + "."
}
