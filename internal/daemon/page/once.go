package page

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"suffrage/internal/owner/action"
	"suffrage/membership/etcd"
)

// onceDigest ties a plan to the end of the history. Each change adds an entry there, so a digest works only
// once. That holds on every controller and after a restart, and nothing has to be stored for it.
type onceDigest struct {
	order    Order
	revision int64  // of the history's newest entry
	plan     string // the action's own digest
}

// String has a checksum over the order, because a pause and a resume have no digest of their own. It is no
// secret: every caller who may apply may also plan.
func (d onceDigest) String() string {
	return fmt.Sprintf("%d-%.12s-%s", d.revision, action.Digest(d.order.String(), d.revision, d.plan), d.plan)
}

var errWrongDigest = errors.New("digest: send the one that /v1/plan returns")

func parseDigest(text string, o Order) (onceDigest, error) {
	d := onceDigest{order: o}
	if parts := strings.Split(text, "-"); len(parts) == 3 {
		d.revision, _ = strconv.ParseInt(parts[0], 10, 64) // a wrong number fails the comparison below
		d.plan = parts[2]
	}
	if d.String() != text {
		return d, fmt.Errorf("%w for %.200q", errWrongDigest, o)
	}
	return d, nil
}

// Ask returns a plan that Do accepts at most once.
func (a Actions) Ask(ctx context.Context, o Order) (Question, error) {
	d := onceDigest{order: o}
	// The revision comes first, so that a change during the planning outdates the digest.
	err := a.Fleet.Call(ctx, func(ctx context.Context) (err error) {
		d.revision, err = etcd.LogRevision(ctx, a.Fleet.KV)
		return err
	})
	if err != nil {
		return Question{}, err
	}
	q, err := a.plan(ctx, o)
	d.plan = q.Digest
	q.Digest = d.String()
	return q, err
}

// Do makes the planned change, unless the history has grown since the plan.
func (a Actions) Do(ctx context.Context, c Confirmation) (Result, error) {
	d, err := parseDigest(c.Digest, c.Order)
	if err != nil {
		return Result{}, err
	}
	said, applyErr := a.apply(etcd.IfLogEndsAt(etcd.WithCaller(ctx, c.By.Caller), d.revision), c, d.plan)
	if applyErr == nil || statusOf(applyErr) != http.StatusConflict {
		return Result{Text: said}, applyErr
	}
	if earlier, err := a.Recall(ctx, c); earlier.Repeated || err != nil {
		return earlier, err
	}
	return Result{}, addRefusals(applyErr)
}

// Recall reads the history's first entry after the plan. If an earlier call has used the digest, that is its entry.
func (a Actions) Recall(ctx context.Context, c Confirmation) (Result, error) {
	d, err := parseDigest(c.Digest, c.Order)
	if err != nil {
		return Result{}, err
	}
	var next *etcd.LogEntry
	err = a.Fleet.Call(ctx, func(ctx context.Context) (err error) {
		next, err = etcd.LogEntryAfter(ctx, a.Fleet.KV, d.revision)
		return err
	})
	if next == nil {
		return Result{}, err
	}
	isSameOrder := strings.TrimPrefix(next.What, "host ") == c.Order.String() ||
		c.Order.Verb == "undo" && strings.HasPrefix(next.What, "operations undo ")
	if isSameOrder && strings.HasPrefix(next.By, c.By.prefix()) && next.Reason == c.Reason {
		return Result{Text: fmt.Sprintf("%s was already requested by %s", next.What, next.By), Repeated: true}, nil
	}
	return Result{}, fmt.Errorf("%w; after your plan came %q by %s", action.ErrPlanChanged, next.What, next.By)
}
