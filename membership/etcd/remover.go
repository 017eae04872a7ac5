package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/logging"
	"suffrage/internal/base/rtt"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
)

// maxAnnotationAge limits the age of an annotation that the Remover acts on. It compares two hosts' clocks,
// so it is only an extra reason to refuse. Safety comes from the check that the annotation's Term is still
// held.
const maxAnnotationAge = 2 * time.Minute

// Remover carries out the removals that annotations ask for. The removers elect one of them, which need not
// be on the host that holds the Lease.
//
// It removes a member only if the annotation, the Lease and a member list that a quorum confirms all agree.
// At least three voters stay, unless the journal says that the owner shrinks the fleet from three to one, or
// removes a dead voter. A dead voter must not answer, and a quorum must.
//
// It does not report success, because the member list shows that. When it refuses, it writes the reason into
// the annotation and never acts on it. When it only has to wait, as for etcd's "unhealthy cluster", it
// retries until the annotation is too old.
//
// Right before the call it claims the annotation in one transaction. That succeeds only if this remover
// still leads, and neither the annotation nor the Lease's record has changed. Nobody can withdraw a claimed
// annotation. So a withdrawn one is never acted on, whichever process froze when. Only the time between that
// transaction and the call is unguarded.
//
// It keeps no state that matters. Another remover can take over at any point, and continues from the
// annotation.
type Remover struct {
	Client  *clientv3.Client
	Lease   Lease
	Changer *Changer
	Who     Candidate
	// TTL is the election's TTL: see MinTTL. It must be above Changer.Most, so that the call of a remover that
	// died has ended before the next remover begins.
	TTL time.Duration
	// HostOf names the host of the roster that has a peer address.
	HostOf func(address string) string
	// Every is the longest time between two reads of the annotations. 0 means 1 s, and 10 s while there is none.
	Every time.Duration
	Log   *slog.Logger

	// inFlightUntil is, by host, until when a call without an answer may still remove the member.
	inFlightUntil map[string]time.Time
	lastLogged    map[string]string // by host
}

// Run waits until this remover is elected, and then carries out removals until ctx ends. If it loses the
// leadership, it returns ErrLost and the process has to end.
func (r *Remover) Run(ctx context.Context) error {
	if r.TTL <= r.Changer.Most() {
		return fmt.Errorf("etcd: removal controller: TTL %v has to be above %v: 5 s + 2·election_timeout + %v", r.TTL, r.Changer.Most(), replyMargin)
	}
	return campaign(ctx, r.Client, removerPrefix, r.Who, r.TTL, func(ctx context.Context, l Leadership) error {
		r.inFlightUntil, r.lastLogged = map[string]time.Time{}, map[string]string{}
		r.Log.Info("this controller carries out the requests to remove a member", "instance", l.Instance)
		// The watch reports a new annotation at once. It may end or be cut off, so the
		// timer starts a round too.
		written := r.Client.Watch(ctx, hostsPrefix, clientv3.WithPrefix())
		for {
			idle, err := r.processAll(ctx, l)
			if err != nil {
				return err
			}
			pause := time.Second
			if idle && written != nil {
				pause = idleRemoverPause
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case _, watched := <-written:
				if !watched {
					written = nil
				}
			case <-time.After(cmp.Or(r.Every, pause)):
			}
		}
	})
}

// idleRemoverPause is how long a remover without work relies on its watch.
const idleRemoverPause = 10 * time.Second

// processAll processes each annotation once, unless it is unreadable, refused or only announced. It returns
// only ErrLost, which ends the remover. idle means that there is no annotation.
func (r *Remover) processAll(ctx context.Context, l Leadership) (idle bool, _ error) {
	readCtx, cancel := r.withKeyTimeout(ctx)
	defer cancel()
	all, err := loadAnnotations(readCtx, r.Client)
	if err != nil {
		r.logIfChanged("", "removals cannot be read", "err", err)
		return false, nil
	}
	r.logIfChanged("", "")
	for _, a := range all {
		if a.decodeErr != nil || a.Refused != "" || a.Held {
			continue
		}
		if a.Acting != "" && r.inFlightUntil[a.host].IsZero() {
			// An earlier remover may have sent the removal just now.
			r.inFlightUntil[a.host] = time.Now().Add(r.Changer.Most())
		}
		if err := r.processAnnotation(ctx, l, a); errors.Is(err, ErrLost) {
			return false, err
		} else if err != nil && ctx.Err() == nil {
			r.logIfChanged(a.host, "removal not done yet", "err", err)
		}
	}
	return len(all) == 0, nil
}

// withKeyTimeout returns a context with the timeout for reading and writing keys.
func (r *Remover) withKeyTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return rtt.WithTimeout(ctx, r.Changer.Most(), 2*rtt.Quorum)
}

// processAnnotation checks one annotation, and then removes the member or refuses. After an error the next
// round tries again.
func (r *Remover) processAnnotation(ctx context.Context, l Leadership, a storedAnnotation) error {
	readCtx, cancel := r.withKeyTimeout(ctx)
	defer cancel()
	seen, err := r.Lease.Get(readCtx)
	if err != nil {
		return err
	}
	refusal := a.staleReason(seen.Current(), time.Now())
	check, err := a.chooseCheck(seen.Record)
	if err != nil {
		return err
	}
	if refusal == "" {
		ob := r.Changer.observe(ctx)
		if ob.Error != "" {
			return fmt.Errorf("etcd: removal of %s: %s", a.host, ob.Error)
		}
		var gone bool
		if gone, refusal = a.matchMember(ob.Members, r.HostOf); gone {
			return r.unclaimAnnotation(ctx, l, a, "")
		}
	}
	if refusal != "" {
		return r.refuseAnnotation(ctx, l, a, refusal)
	}
	r.logIfChanged(a.host, "removing", "member", a.Member, "op", a.Operation, "term", a.Term)
	err = r.Changer.removeChecked(ctx, a.Member, check, func(ctx context.Context) error { return r.claimAnnotation(ctx, l, &a) })
	rejected := (*RejectedError)(nil)
	switch {
	case err == nil:
		r.logIfChanged(a.host, "removed", "member", a.Member, "op", a.Operation, "term", a.Term)
		return r.unclaimAnnotation(ctx, l, a, "")
	case errors.As(err, &rejected) && (!rejected.Retry || errors.Is(err, ErrSilent)):
		return r.refuseAnnotation(ctx, l, a, rejected.Error())
	case rejected != nil:
		return errors.Join(err, r.unclaimIfSettled(ctx, l, a))
	case errors.Is(err, control.ErrUnknown):
		r.inFlightUntil[a.host] = time.Now().Add(r.Changer.Most())
	}
	return err
}

// claimAnnotation checks the Lease once more, and marks the annotation so that nobody can withdraw it. It is
// the last step before the removal. Nil means that the annotation, the term and the leadership still hold.
func (r *Remover) claimAnnotation(ctx context.Context, l Leadership, a *storedAnnotation) error {
	ctx, cancel := r.withKeyTimeout(ctx)
	defer cancel()
	seen, err := r.Lease.Get(ctx)
	if err != nil {
		return err
	}
	if why := a.staleReason(seen.Current(), time.Now()); why != "" {
		return errors.New(why) // the next round refuses it
	}
	leaseUnchanged, err := r.Lease.unchangedSince(seen)
	if err != nil {
		return err
	}
	claimed := a.Annotation
	claimed.Acting = l.Host
	rev, err := r.replaceAnnotation(ctx, l, *a, claimed, leaseUnchanged)
	if err != nil {
		return err
	}
	a.Annotation, a.rev = claimed, rev
	return nil
}

// staleReason says why the annotation is stale: its term of the Lease is not held, or its time is too far
// from now. Otherwise it returns "".
func (a Annotation) staleReason(record lease.Record, now time.Time) string {
	switch age := now.Sub(a.At); {
	case record.Term == 0:
		return "there is no Lease, so nobody may request a removal"
	case a.Term != record.Term:
		return fmt.Sprintf("it was requested in term %d of the Lease, but the Lease has term %d", a.Term, record.Term)
	case record.Holder == (lease.Holder{}):
		return fmt.Sprintf("nobody holds the Lease, term %d", record.Term)
	case age > maxAnnotationAge:
		return fmt.Sprintf("it was requested %v ago; the limit is %v", age.Round(time.Second), maxAnnotationAge)
	case age < -maxAnnotationAge:
		return fmt.Sprintf("its request is from %v in the future: compare the clocks", -age.Round(time.Second))
	}
	return ""
}

// chooseCheck returns the safety check for this removal: that for a dead voter, for a shrinking fleet, or
// the usual one. The Lease's journal decides, and not the annotation. claimAnnotation checks the Lease
// again.
func (a Annotation) chooseCheck(record lease.Record) (removalCheck, error) {
	op, err := decodeJournal(record.Journal)
	if err != nil {
		return nil, err
	}
	inJournal := op != nil && op.ID == a.Operation && op.OutMember == a.Member
	if inJournal && op.Change() == membership.RemoveDead {
		return pendingChange.checkDeadRemoval, nil
	}
	minLeft := minVoters
	// The owner may have the last three go to one. Nothing else ever shrinks a fleet.
	if inJournal && op.Change() == membership.Shrink {
		if n := len(op.MembersBefore); n == 2 || n == 3 {
			minLeft = n - 1
		}
	}
	return func(s pendingChange, m membership.Member) error { return s.checkRemoval(m, minLeft) }, nil
}

// matchMember compares the annotation with the member list and the roster, and describes a mismatch. gone is
// true only if no member has its ID, name or peer URL, as after a removal.
func (a storedAnnotation) matchMember(members []membership.Member, hostOf func(string) string) (gone bool, mismatch string) {
	m, listed := findMember(members, a.Member)
	if !listed {
		for _, x := range members {
			if x.Name == a.Name || slices.Contains(x.PeerURLs, a.Peer) {
				return false, fmt.Sprintf("no member %s; member %s has its name or its peer URL", a.Member, x.ID)
			}
		}
		return true, ""
	}
	switch {
	case a.Name != a.host:
		return false, fmt.Sprintf("the annotation is on host %s and names member %q", a.host, a.Name)
	case m.Name != a.Name:
		return false, fmt.Sprintf("member %s has the name %q, not %q", a.Member, m.Name, a.Name)
	case !slices.Contains(m.PeerURLs, a.Peer):
		return false, fmt.Sprintf("member %s has the peer URLs %q, not %s", a.Member, m.PeerURLs, a.Peer)
	}
	if h := (&Observer{hostOf: hostOf}).hostOfURLs([]string{a.Peer}); h != a.host {
		return false, fmt.Sprintf("%s is the address of host %q in the host list, not of %s", a.Peer, h, a.host)
	}
	return false, ""
}

// refuseAnnotation writes the refusal into the annotation. It fails while an earlier call may still remove
// the member.
func (r *Remover) refuseAnnotation(ctx context.Context, l Leadership, a storedAnnotation, why string) error {
	if t := r.inFlightUntil[a.host]; time.Now().Before(t) {
		return fmt.Errorf("etcd: removal of %s: a call may still be under way, then it is refused: %s", a.host, why)
	}
	r.logIfChanged(a.host, "removal refused", "member", a.Member, "op", a.Operation, "err", why)
	return r.unclaimAnnotation(ctx, l, a, why)
}

// unclaimIfSettled gives up the claim after a rejected removal. It keeps the claim while an earlier call may
// still remove the member.
func (r *Remover) unclaimIfSettled(ctx context.Context, l Leadership, a storedAnnotation) error {
	if time.Now().Before(r.inFlightUntil[a.host]) {
		return nil
	}
	return r.unclaimAnnotation(ctx, l, a, "")
}

// unclaimAnnotation clears the claim, and stores the refusal if there is one.
func (r *Remover) unclaimAnnotation(ctx context.Context, l Leadership, a storedAnnotation, refused string) error {
	ctx, cancel := r.withKeyTimeout(ctx)
	defer cancel()
	delete(r.inFlightUntil, a.host)
	next := a.Annotation
	next.Acting, next.Refused = "", refused
	if next == a.Annotation {
		return nil
	}
	_, err := r.replaceAnnotation(ctx, l, a, next)
	return err
}

// replaceAnnotation writes next if this remover still leads, the annotation is unchanged, and the further
// conditions hold. It returns the new revision. The error is ErrLost if the leadership is gone.
func (r *Remover) replaceAnnotation(ctx context.Context, l Leadership, a storedAnnotation, next Annotation, more ...clientv3.Cmp) (rev int64, err error) {
	key := hostsPrefix + a.host + removeSuffix
	conditions := append(more, l.Held(), clientv3.Compare(clientv3.ModRevision(key), "=", a.rev))
	// If a condition fails, this nested transaction tells whether it was the leadership.
	stillLeads := clientv3.OpTxn([]clientv3.Cmp{l.Held()}, nil, []clientv3.Op{clientv3.OpGet(key, clientv3.WithCountOnly())})
	t, err := r.Client.Txn(ctx).If(conditions...).Then(clientv3.OpPut(key, next.encode())).Else(stillLeads).Commit()
	switch {
	case err != nil:
		return 0, fmt.Errorf("etcd: write %s: %w", key, err)
	case t.Succeeded:
		return t.Header.Revision, nil
	case !t.Responses[0].GetResponseTxn().Succeeded:
		return 0, fmt.Errorf("etcd: write %s: %w", key, ErrLost)
	}
	return 0, fmt.Errorf("etcd: write %s: it was changed meanwhile, or the Lease was", key)
}

// logIfChanged logs a message about a host, unless it equals the previous one. An empty message only resets
// that. A message with an error is a warning.
func (r *Remover) logIfChanged(host, what string, attrs ...any) {
	text := fmt.Sprint(append([]any{what}, attrs...)...)
	if r.lastLogged[host] == text {
		return
	}
	r.lastLogged[host] = text
	if what != "" {
		hasError := slices.Contains(attrs, any("err"))
		r.Log.Log(context.Background(), logging.WarnIf(hasError), what, append([]any{"subject", host}, attrs...)...)
	}
}
