package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
)

// Begin returns a new operation that carries out a plan. The term is the Lease's, so every operation has its
// own ID. inPeer is the peer URL of the new voter, if there is one.
//
// The operation is by the person who asked for it, otherwise by the given name. A request for a
// number of voters asks only for growing and shrinking, not for a step up or a clean-up on the
// way.
func Begin(in Inputs, p Plan, term uint64, by, inPeer string) Operation {
	a := assess(in)
	if q := in.Request; q != nil && (q.Change() != Resize || p.Change() == Grow || p.Change() == Shrink) {
		by = q.By
	}
	op := Operation{
		ID:  fmt.Sprintf("%s-%d", strings.ToLower(in.Now.UTC().Format("20060102t150405")), term),
		Out: p.Out, In: p.In, Dead: p.Dead, OutMember: p.OutMember, InPeer: inPeer,
		Regrade: p.Regrade, To: p.To, Member: p.Member,
		By: by, Why: p.Why, Figures: p.Figures,
		ClusterID: in.View.ClusterID, MembersBefore: in.View.memberIDs(), Begun: in.Now, Term: term,
	}
	if p.Goal != nil {
		op.Figures = slices.Concat(p.Figures, p.Goal.figures())
	}
	op.Figures = append(slices.Clip(op.Figures), append(a.acceptedShortfallFigures(p), a.regrowFigures(p)...)...)
	if q := in.Request; q != nil && q.Permitted {
		op.permit()
	}
	if p.Change() == Swap {
		takes := a.predictSwapTime(a.voters, p.In)
		op.Figures = append(slices.Clone(op.Figures), Datum{Name: predictedFigure, Value: fitness.Figure(takes.Seconds()), Unit: "s"})
	}
	if !p.Change().Gives() {
		op.InPeer = ""
	}
	if !p.Change().Regrades() {
		op.WorstBefore = a.worstRoundTrip()
	}
	return op
}

// predictedFigure is among a swap's figures. Its value is the predicted time. Older versions ignore it.
const predictedFigure = goalPrefix + "predicted_time"

// PredictedTime returns how long a swap was expected to take when it began, or 0 if that was not recorded.
func (o Operation) PredictedTime() time.Duration {
	if d := find(o.Figures, func(d Datum) bool { return d.Name == predictedFigure }); d != nil {
		return time.Duration(float64(d.Value) * float64(time.Second))
	}
	return 0
}

// memberIDs are the IDs of all members, sorted.
func (v View) memberIDs() []string {
	return slices.Sorted(slices.Values(each(v.Members, func(m Member) string { return m.ID })))
}

// End returns the operation as the history stores it, with its outcome and the members at its end. An operation
// that has already ended stays as it was recorded.
func End(in Inputs, op Operation, o Outcome) Operation {
	if !op.Open() {
		return op
	}
	op = *op.clone()
	op.enterStep("record", in.Now).Ended = in.Now
	op.Outcome, op.Ended, op.MembersAfter = o, in.Now, in.View.memberIDs()
	return op
}

// Measured adds the worst round trip after an operation. Nobody knows it when the operation
// ends, since samples from before a change of members do not count. So the controller calls
// Measured again in later rounds. ok is true once, when every pair of the voters has a full
// window.
func Measured(in Inputs, op Operation) (measured Operation, ok bool) {
	waits := op.Outcome == Completed && !op.Change().Regrades() && op.WorstAfter == nil
	if !waits || in.View.whyUnusable() != "" || in.View.ClusterID != op.ClusterID {
		return op, false
	}
	if !slices.Equal(in.View.memberIDs(), op.MembersAfter) {
		return op, false
	}
	op.WorstAfter = assess(in).worstRoundTrip()
	return op, op.WorstAfter != nil
}
