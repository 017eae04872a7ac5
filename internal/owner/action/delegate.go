package action

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// These actions also work on a host without etcd's certificates (fleet.Client.Delegates). The host
// sends a Delegated. The agent of a voter carries it out for that host, and for no other.

// Delegated has the arguments of a delegated action. It names no host.
type Delegated struct {
	By     string `json:"by"`
	Reason string `json:"reason,omitempty"`
	// User is the login on the calling host.
	User string `json:"user,omitempty"`
	// Mark is the verb of a MarkKind.
	Mark string `json:"mark,omitempty"`
	// For, Wait, Drain and AcceptedCrashes are those of a Maintenance.
	For             time.Duration      `json:"for,omitempty"`
	Wait            time.Duration      `json:"wait,omitempty"`
	Drain           fleet.DrainOptions `json:"drain,omitzero"`
	AcceptedCrashes []string           `json:"accepted_crashes,omitempty"`
	// Gone ends a maintenance without a wait.
	Gone bool `json:"gone,omitempty"`
}

// DelegatedResult is the result of a delegated action. Refusals and At are those of a RefusedError.
type DelegatedResult struct {
	Mark     membership.Mark      `json:"mark,omitzero"`
	NodeNote string               `json:"node_note,omitempty"`
	Downtime *membership.Downtime `json:"downtime,omitempty"`
	Refusals []membership.Refusal `json:"refusals,omitempty"`
	At       time.Time            `json:"at,omitzero"`
}

// The shortest and the longest time that a host may be in maintenance.
const (
	ShortestDowntime = time.Minute
	LongestDowntime  = 30 * 24 * time.Hour
)

// delegate sends an action to the agent of a voter.
func delegate(ctx context.Context, f *fleet.Client, verb, host string, d Delegated) (r DelegatedResult, err error) {
	d.User = readLoginName()
	if err = f.Delegate(ctx, verb, host, d, &r); err != nil && len(r.Refusals) > 0 {
		err = &RefusedError{err, membership.Decision{Refusals: r.Refusals, At: r.At}}
	}
	return r, err
}

// Apply carries out the action for the host that sent it.
func (d Delegated) Apply(ctx context.Context, f *fleet.Client, verb, host string) (r DelegatedResult, err error) {
	by, byErr := CleanText(d.By)
	reason, reasonErr := CleanText(d.Reason)
	user, userErr := CleanText(d.User)
	if err := errors.Join(byErr, reasonErr, userErr); err != nil {
		return r, err
	}
	if user != "" { // a host vouches only for its own users
		ctx = etcd.WithCaller(ctx, loginOn(host, user))
	}
	actor := Actor{By: by, Reason: reason}
	switch {
	case by == "":
		err = errors.New("the call does not say who requests it")
	case verb == fleet.CallMark:
		return d.mark(ctx, f, actor, host)
	case verb == fleet.CallUp && d.Gone:
		r.Downtime, err = AbandonMaintenance(ctx, f, actor, host)
	case verb == fleet.CallUp:
		r.Downtime, err = EndMaintenance(ctx, f, actor, host)
	case verb != fleet.CallDown:
		err = fmt.Errorf("%.40q is no action", verb)
	case d.For < ShortestDowntime || max(d.For, d.Wait, d.Drain.Timeout) > LongestDowntime:
		err = errors.New("a maintenance may last 1m to 720h")
	default:
		r.Downtime = &membership.Downtime{}
		m := Maintenance{Actor: actor, Host: host, For: d.For, Wait: d.Wait, Drain: d.Drain, AcceptedCrashes: d.AcceptedCrashes}
		*r.Downtime, err = m.Begin(ctx, f)
	}
	if refused, is := errors.AsType[*RefusedError](err); is {
		r.Refusals, r.At = refused.Decision.Refusals, refused.Decision.At
	}
	return r, err
}

// mark lets a host forbid its own vote. It cannot allow one, because a vote brings K3s's token.
func (d Delegated) mark(ctx context.Context, f *fleet.Client, actor Actor, host string) (DelegatedResult, error) {
	if d.Mark != "ineligible" {
		return DelegatedResult{}, fmt.Errorf("nothing was changed: %s is not a K3s server, so it can only mark itself ineligible: "+
			"run this on a server", host)
	}
	actor.By = membership.ByHostItself(actor.By, host)
	kind := MarkKinds[slices.IndexFunc(MarkKinds, func(k MarkKind) bool { return k.Verb == d.Mark })]
	r, err := SetMark{Actor: actor, Host: host, Kind: kind}.Apply(ctx, f)
	return DelegatedResult{Mark: r.Mark, NodeNote: r.NodeNote}, err
}
