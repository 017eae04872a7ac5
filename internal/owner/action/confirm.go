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

// Plan returns the preview of an action, for a caller that must change nothing.
func Plan[R any](ctx context.Context, f *fleet.Client, a Action[R], read StateFunc) (Preview, error) {
	p, _, err := a.Prepare(ctx, f, read)
	return p, err
}

// ApplyConfirmed prepares an action again, and commits it if its preview still has the confirmed digest.
// A question can stay on the screen for hours, and the fleet can change meanwhile.
func ApplyConfirmed[R any](ctx context.Context, f *fleet.Client, a Action[R], read StateFunc, digest string) (result R, err error) {
	p, commit, err := a.Prepare(ctx, f, read)
	if err != nil {
		return result, err
	}
	if p.Digest != digest {
		return result, ErrPlanChanged
	}
	return commit()
}

// Apply checks an action against a new state, and commits it without a digest. It refuses a plan that needs a
// phrase, because the operator may have seen a plan without one.
func Apply[R any](ctx context.Context, f *fleet.Client, a Action[R]) (result R, err error) {
	p, commit, err := a.Prepare(ctx, f, f.Inspect)
	if err != nil {
		return result, err
	}
	if p.Phrase != "" {
		return result, ErrPlanChanged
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
