package membership

import (
	"fmt"
	"slices"
	"strings"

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
	if !p.Change().Gives() {
		op.InPeer = ""
	}
	if !p.Change().Regrades() {
		op.WorstBefore = a.worstRoundTrip()
	}
	op.updateFacts(func(f *facts) { *f = a.firstFacts(op, p) })
	return op
}

// firstFacts returns the facts of an operation that begins.
func (a *assessment) firstFacts(op Operation, p Plan) (f facts) {
	if p.Goal != nil {
		f.goal = *p.Goal
	}
	f.goal.Tolerated = slices.Concat(f.goal.Tolerated, a.toleratedShortfall(p), a.toleratedToRegrow(p))
	f.acceptedMemory = only(a.voters, a.wasShortfallAccepted)
	f.replacement = a.replacementOf(p)
	refillsVote := f.replacement != nil && a.unfinished != nil
	f.permitted = refillsVote || a.in.Request != nil && a.in.Request.Permitted
	f.ranActive = a.in.knownMode() == Active
	if p.Change() == Swap {
		f.predicted = fitness.Figure(a.predictSwapTime(a.voters, Exchange{Out: p.Out, In: p.In}).Seconds())
	}
	if p.Change() == Swap && !slices.Contains(f.goal.Tolerated, fitness.WALFsync) && a.expectsSlowDisk(p.In) {
		f.goal.Tolerated = append(f.goal.Tolerated, fitness.WALFsync, fitness.BackendCommit)
	}
	if !p.Change().Regrades() {
		f.fsyncBefore, f.writes, f.levels = a.worstFsync(), a.promisedWrites(p), a.levelsToKeep(op)
	}
	return f
}
