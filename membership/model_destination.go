package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// Destination is a better set of voters, and the way to it.
type Destination struct {
	// Voters are the hosts that should vote, sorted.
	Voters []string `json:"voters"`
	// Swaps are those that are left, the next one first.
	Swaps []Exchange `json:"swaps"`
	// Before is the time of a write with the present voters and leader, After with these voters and
	// their best leader. Each is absent while it is unknown.
	Before WriteCost `json:"before,omitzero"`
	After  WriteCost `json:"after,omitzero"`
	// AfterLeaderMove is the time of a write with the present voters and their best leader; absent unless that is
	// shorter than before. The swaps gain only the rest.
	AfterLeaderMove WriteCost `json:"after_leader_move,omitzero"`
	// Gathered are all these voters, or a quorum of them, if they seem to be in one place and the present ones do not.
	Gathered []string `json:"gathered,omitempty"`
	// Takes is about how long the swaps take, with the waits between them.
	Takes fitness.Duration `json:"takes"`
}

// String is "best voters: h4 h5 h6; a write would take 2.10 ms instead of 313 ms; 3 swaps, about
// 35 minutes; next: h3 → h4".
func (d Destination) String() string { return strings.Join(d.Clauses(), "; ") }

// Clauses are the parts of String, for views that break lines.
func (d Destination) Clauses() []string {
	out := []string{"best voters: " + strings.Join(d.Voters, " ")}
	if gain := d.Gain(); gain != "" {
		out = append(out, gain)
	}
	if len(d.Swaps) > 0 {
		out = append(out, text.Count(len(d.Swaps), "swap")+", about "+text.EstimateInWords(d.Takes.Std()), "next: "+d.Swaps[0].String())
	}
	return out
}

// baseline returns the write cost that the swaps have to beat: that after a leader move alone, if there is one.
func (d Destination) baseline() WriteCost { return cmp.Or(d.AfterLeaderMove, d.Before) }

// IsFaster reports whether the swaps make writes faster, with all voters or after a failure.
func (d Destination) IsFaster() bool {
	return d.After != WriteCost{} && (d.isFasterWithAllVoters() || isSlower(d.baseline().Degraded, d.After.Degraded))
}

func (d Destination) isFasterWithAllVoters() bool {
	before, after := d.baseline(), d.After
	var fixed fitness.Figure // the share of a slow voter that stays
	if after.Slowest.Host != "" && after.Slowest.Host == before.Slowest.Host {
		fixed = min(before.Slowest.Write, after.Slowest.Write) / fitness.Figure(len(d.Voters))
	}
	return isSlower(before.Write-fixed, after.Write-fixed)
}

// Gain says how much faster the swaps make writes. It is empty if they get no faster, or nobody knows.
func (d Destination) Gain() string {
	const format = "a write would take %s instead of %s"
	before, after, now := d.baseline(), d.After, ""
	if d.AfterLeaderMove != (WriteCost{}) {
		now = " after a leader move alone, and " + d.Before.Write.Text("s") + " now"
	}

	switch {
	case !d.IsFaster():
		return ""
	case d.isFasterWithAllVoters():
		return fmt.Sprintf(format, after.Write.Text("s")+after.Slowest.Suffix(), before.Write.Text("s")+before.Slowest.Suffix()+now)
	}
	down := text.Count(Tolerance(len(d.Voters), len(d.Voters)), "voter")
	return fmt.Sprintf("with %s down, "+format, down, after.Degraded.Text("s"), before.Degraded.Text("s"))
}

// Exchange is one swap on the way: In takes the vote of Out.
type Exchange struct {
	Out string `json:"out"`
	In  string `json:"in"`
}

func (e Exchange) String() string { return e.Out + " → " + e.In }

// applyTo returns the voters after the swap, sorted.
func (e Exchange) applyTo(voters []string) []string {
	return slices.Sorted(slices.Values(append(lists.Without(voters, []string{e.Out}), e.In)))
}

// WriteCost is the mean time of a write by the hosts' records, in seconds. Clients are at all voters alike.
type WriteCost struct {
	// Write is the time while all voters answer. Degraded is the time while as many voters are down
	// as may fail, so that a write waits for the slowest one.
	Write    fitness.Figure `json:"write"`
	Degraded fitness.Figure `json:"degraded"`
	// Slowest is absent unless the clients of one voter wait much longer than most, while all voters answer.
	Slowest SlowServer `json:"slowest,omitzero"`
}

// failureShare is the assumed share of the time in which as many voters are down as may fail.
const failureShare = 0.05

// mean returns the mean time of a write, including the times when voters are down.
func (c WriteCost) mean() fitness.Figure { return c.Write + failureShare*(c.Degraded-c.Write) }

// Goal is what a swap is for. The operation judges its new voter by it. Otherwise the slow voters that
// have not left yet would make the new one look unfit.
type Goal struct {
	// Voters are those of the destination.
	Voters []string `json:"voters"`
	// Beside are the hosts against which the new voter's round trips are judged.
	Beside []string `json:"beside,omitempty"`
	// Tolerated are the signals whose limit the new voter may miss.
	Tolerated []fitness.Signal `json:"tolerated,omitempty"`
	// Gain: the vote moves for faster writes or more memory, not because its voter is unfit.
	Gain bool `json:"gain,omitempty"`
	// Partial: slow voters remain after this swap.
	Partial bool `json:"partial,omitempty"`
	// Best: the destination was chosen under the placement "best".
	Best bool `json:"best,omitempty"`
}

// goal returns the operation's goal. It is the zero value if the operation has none.
func (o Operation) goal() Goal { return o.facts().goal }

// Destination returns the voters that the operation leads towards, or nil if it recorded none.
func (o Operation) Destination() []string { return o.goal().Voters }
