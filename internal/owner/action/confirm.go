package action

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"suffrage/internal/fleet"
	"suffrage/membership"
)

// ErrPlanChanged means that the action would now do something that the operator has not confirmed.
var ErrPlanChanged = errors.New("nothing was changed: the plan is not the one that you confirmed")

// ApplyConfirmed plans an action again, and applies it if its preview still has the confirmed digest.
// A question can stay on the screen for hours, and the fleet can change meanwhile.
func ApplyConfirmed[R any](ctx context.Context, f *fleet.Client, a Action[R], read StateFunc, digest string) (result R, err error) {
	p, commit, err := Prepare(ctx, f, a, read)
	if err != nil {
		return result, err
	}
	if p.Digest != digest {
		return result, ErrPlanChanged
	}
	return commit()
}

// Commit makes a change that has just been checked. Call it at once, or not at all.
type Commit[R any] func() (R, error)

// Preparer is an action whose change depends on the state. Its Plan and its Apply both call Prepare, so
// they cannot differ in their checks. A type that embeds such an action needs its own Prepare.
type Preparer[R any] interface {
	Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (Preview, Commit[R], error)
}

// Prepare plans an action, and returns the function that makes exactly this change. Unlike Plan and then
// Apply, it reads the fleet only once, which saves seconds on slow links.
func Prepare[R any](ctx context.Context, f *fleet.Client, a Action[R], read StateFunc) (Preview, Commit[R], error) {
	if a, ok := a.(Preparer[R]); ok {
		return a.Prepare(ctx, f, read)
	}
	p, err := a.Plan(ctx, f, read)
	return p, func() (R, error) { return a.Apply(ctx, f) }, err
}

// CheckAndCommit checks an action against a new state, and makes its change.
func CheckAndCommit[R any](ctx context.Context, f *fleet.Client, a Preparer[R]) (result R, err error) {
	_, commit, err := a.Prepare(ctx, f, f.Inspect)
	if err != nil {
		return result, err
	}
	return commit()
}

// Digest returns the digest of what an operator agrees to, such as hosts, members and steps. Pass no
// measurement, size or time: they change each second, so nobody could confirm the plan. Pass no pointer.
func Digest(terms ...any) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%#v", terms)))
}

// sortedSteps returns the texts of a plan's steps for a digest. Their order is left out, because it
// depends on who leads etcd.
func sortedSteps(p *membership.Plan) (texts []string) {
	for _, s := range p.Steps {
		texts = append(texts, s.Text)
	}
	slices.Sort(texts)
	return texts
}

// sortedVoters returns the IDs of the voters for a digest.
func sortedVoters(v membership.View) (ids []string) {
	for _, m := range v.Voters() {
		ids = append(ids, m.ID)
	}
	slices.Sort(ids)
	return ids
}

// describeOpenRequest describes the stored request for a digest. It returns "" if there is none.
func describeOpenRequest(in membership.Inputs) string {
	if in.Request == nil {
		return ""
	}
	return describeRequest(*in.Request)
}
