package page

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"suffrage/internal/owner/action"
	"suffrage/membership/etcd"
)

// apiDigest ties a plan to the end of the history. Each change adds an entry there, so a digest works only
// once. That holds on every controller and after a restart, and nothing has to be stored for it.
type apiDigest struct {
	order    Order
	revision int64  // of the history's newest entry
	plan     string // the action's own digest
}

// String has a checksum over the order, because a pause and a resume have no digest of their own. It is no
// secret: every caller who may apply may also plan.
func (d apiDigest) String() string {
	return fmt.Sprintf("%d-%.12s-%s", d.revision, action.Digest(d.order.String(), d.revision, d.plan), d.plan)
}

func parseDigest(text string, o Order) (apiDigest, error) {
	d := apiDigest{order: o}
	if parts := strings.Split(text, "-"); len(parts) == 3 {
		d.revision, _ = strconv.ParseInt(parts[0], 10, 64) // a wrong number fails the comparison below
		d.plan = parts[2]
	}
	if d.String() != text {
		return d, fmt.Errorf("digest: send the one that /v1/plan returns for %.200q", o)
	}
	return d, nil
}

// planOnce returns a plan that applyOnce accepts at most once.
func (a Actions) planOnce(ctx context.Context, o Order) (apiPlan, error) {
	d := apiDigest{order: o}
	// The revision comes first, so that a change during the planning outdates the digest.
	err := a.Fleet.Call(ctx, func(ctx context.Context) (err error) {
		d.revision, err = etcd.LogRevision(ctx, a.Fleet.KV)
		return err
	})
	if err != nil {
		return apiPlan{}, err
	}
	q, err := a.Ask(ctx, o)
	d.plan = q.Key
	return apiPlan{Effects: q.Lines, Digest: d.String()}, cmp.Or(err, q.Not)
}

// applyOnce makes the planned change, unless the history has grown since the plan.
func (a Actions) applyOnce(ctx context.Context, d apiDigest, by author, reason string) (apiResult, error) {
	ctx = etcd.WithCaller(ctx, by.caller)
	said, applyErr := a.Do(etcd.IfLogEndsAt(ctx, d.revision), d.order, d.plan, by.String(), reason)
	if applyErr == nil || statusOf(applyErr) != http.StatusConflict {
		return apiResult{Result: said}, applyErr
	}
	// If an earlier call has used this digest, its entry is the first one after the revision.
	var next *etcd.Word
	err := a.Fleet.Call(ctx, func(ctx context.Context) (err error) {
		next, err = etcd.WordAfter(ctx, a.Fleet.KV, d.revision)
		return err
	})
	if next == nil {
		return apiResult{}, cmp.Or(err, addRefusals(applyErr))
	}
	isSameOrder := strings.TrimPrefix(next.What, "host ") == d.order.String() ||
		d.order.Verb == "undo" && strings.HasPrefix(next.What, "operations undo ")
	if isSameOrder && strings.HasPrefix(next.By, by.prefix()) && next.Reason == reason {
		return apiResult{Result: fmt.Sprintf("%s was already requested by %s", next.What, next.By), Repeated: true}, nil
	}
	return apiResult{}, fmt.Errorf("%w; after your plan came %q by %s", action.ErrPlanChanged, next.What, next.By)
}
