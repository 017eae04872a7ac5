// Package request says how an owner's request ends. One that starts an operation ends with that operation's record.
// Every other one gets an End in the history.
package request

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// Outcome is how a request has ended without an operation of its own. The history stores it.
type Outcome string

// The outcomes. Only a request for a number of voters is reached or replaced.
const (
	Refused   Outcome = "refused"
	Expired   Outcome = "expired"
	Cancelled Outcome = "cancelled"
	Reached   Outcome = "reached"
	Replaced  Outcome = "replaced"
)

// End is the outcome of a request, and its reason.
type End struct {
	Outcome Outcome
	Why     string
}

const (
	maxRefusals = 3
	maxWhy      = 500 // bytes, as for a reason that a person gives
)

// IsFor reports whether an operation makes the change of a request, for the same person.
func IsFor(op membership.Operation, q membership.Request) bool {
	sameHosts := op.Out == cmp.Or(q.Out, q.Dead) && op.In == q.In && op.Regrade == q.Regrade
	return sameHosts && op.To == q.To && op.Change() == q.Change() && op.By == q.By
}

// EndOf returns the end of a request that a decision has ended (Request.Over). It returns nil if the request has
// started an operation.
func EndOf(in membership.Inputs, d membership.Decision) *End {
	q := *in.Request
	// The request outlives its operation if no round could clear it meanwhile.
	hasCarriedOut := func(op membership.Operation) bool { return IsFor(op, q) && op.Ended.After(q.At) }
	switch {
	case in.Open != nil && IsFor(*in.Open, q), slices.ContainsFunc(in.Operations, hasCarriedOut):
		return nil
	case in.Open != nil:
		return &End{Refused, fmt.Sprintf("operation %s (%s) came first", in.Open.ID, in.Open.Title())}
	case q.Change() == membership.Resize && d.Voters == q.Target:
		return &End{Outcome: Reached}
	}

	var reasons []string
	for _, r := range d.Refusals[:min(len(d.Refusals), maxRefusals)] {
		reasons = append(reasons, r.Summary)
	}
	return &End{Refused, text.Clip(text.Line(strings.Join(reasons, "; ")), maxWhy)}
}

// Expiry returns the end of a request that nobody has started in time, or else nil. A request for a number of voters
// never expires.
func Expiry(q membership.Request, now time.Time) *End {
	if q.Change() == membership.Resize || now.Sub(q.At) <= membership.RequestTime {
		return nil
	}
	return &End{Expired, "no controller in mode active has started it within " + text.Period(membership.RequestTime.Seconds())}
}
