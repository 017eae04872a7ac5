package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/strict"
	"suffrage/internal/base/text"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
)

// removeSuffix follows a host's name: /suffrage/hosts/<name>/remove. Keys and their fields are stable: see
// internal/notes/protocol.md.
const removeSuffix = "/remove"

// maxRefused bounds the reason in an annotation, in bytes.
const maxRefused = 1 << 10

// ErrActing means that the Remover has claimed the removal. It may remove the member at any moment, or
// refuse. Until then nobody can withdraw the annotation.
var ErrActing = errors.New("etcd: the removal is being acted on; look again")

// Annotation asks for the removal of a host's member.
type Annotation struct {
	// Member is the member's ID, Name its name, and Peer one of its peer URLs. All three must match the member
	// list, and Name must also be the host's name.
	Member string `json:"member"`
	Name   string `json:"name"`
	Peer   string `json:"peer"`
	// Operation is the ID of the operation that wrote the annotation, under this Term of the Lease.
	Operation string     `json:"operation"`
	Term      lease.Term `json:"term"`
	// At is when it was written, by the writer's clock.
	At time.Time `json:"at"`
	// Held is true if the removal is only announced. The Remover skips it.
	Held bool `json:"held,omitempty"`
	// Acting is the host whose Remover has claimed the removal.
	Acting string `json:"acting,omitempty"`
	// Refused is why the Remover will never act on this annotation. To try again, write a new one.
	Refused string `json:"refused,omitempty"`
}

// decodeAnnotation parses a stored annotation. Unknown fields and missing ones are errors.
func decodeAnnotation(data []byte) (a Annotation, err error) {
	if err := strict.JSON(data, maxMark, &a); err != nil {
		return Annotation{}, err
	}
	if a.Member == "" || a.Name == "" || a.Peer == "" || a.Operation == "" || a.Term == 0 || a.At.IsZero() {
		return Annotation{}, errors.New("member, name, peer, operation, term and at are all needed")
	}
	return a, nil
}

// encode returns the annotation as JSON. It shortens the refusal, because readers limit the size.
func (a Annotation) encode() string {
	a.Refused = text.Cut(text.Line(a.Refused), maxRefused)
	b, err := json.Marshal(a)
	if err != nil {
		panic(err) // plain fields
	}
	return string(b)
}

// storedAnnotation is an Annotation with its host and its revision in etcd.
type storedAnnotation struct {
	Annotation
	host      string
	rev       int64
	decodeErr error // why the value is unreadable, or nil
}

// loadAnnotations reads the removal annotations of all hosts, including the unreadable ones.
func loadAnnotations(ctx context.Context, kv clientv3.KV) ([]storedAnnotation, error) {
	g, err := kv.Get(ctx, hostsPrefix, clientv3.WithPrefix(), clientv3.WithLimit(2*maxMarks))
	if err != nil {
		return nil, fmt.Errorf("etcd: read removals: %w", err)
	}
	if g.More {
		return nil, fmt.Errorf("etcd: read removals: more than %d keys under %s", 2*maxMarks, hostsPrefix)
	}
	var out []storedAnnotation
	for _, kv := range g.Kvs {
		host, ok := strings.CutSuffix(strings.TrimPrefix(string(kv.Key), hostsPrefix), removeSuffix)
		if !ok || strings.Contains(host, "/") {
			continue
		}
		a := storedAnnotation{host: host, rev: kv.ModRevision}
		a.Annotation, a.decodeErr = decodeAnnotation(kv.Value)
		out = append(out, a)
	}
	return out, nil
}

// Removals returns the requested removals for the View, sorted by host name. An unreadable one belongs to no
// operation and counts as refused. The owner has to withdraw it.
func Removals(ctx context.Context, kv clientv3.KV) ([]membership.Removal, error) {
	all, err := loadAnnotations(ctx, kv)
	if err != nil {
		return nil, err
	}
	var out []membership.Removal
	for _, a := range all {
		r := membership.Removal{Host: a.host, Member: a.Member, Operation: a.Operation, At: a.At, Term: uint64(a.Term), Held: a.Held, Refused: a.Refused}
		if a.decodeErr != nil {
			r.Refused = text.Cut(text.Line(fmt.Sprintf("%s cannot be read: %v", hostsPrefix+a.host+removeSuffix, a.decodeErr)), maxRefused)
		}
		out = append(out, r)
	}
	return out, nil
}

// Requester asks for removals, only while the Lease is held with its Term.
type Requester struct {
	kv    clientv3.KV
	right Right
	term  lease.Term
	peer  func(host string) string
}

var _ control.Removals = (*Requester)(nil)

// NewRequester returns a Requester for one Term of the Lease. The caller closes kv. peer returns a host's
// peer URL. It must use the roster and not etcd, because the Remover compares the two.
func NewRequester(kv clientv3.KV, l Lease, term lease.Term, peer func(host string) string) *Requester {
	return &Requester{kv, l.Right(term), term, peer}
}

// Request writes the annotation that asks for the removal of a host's member. The member has the host's
// name. With r.Held it only announces the removal.
//
// Repeating the call changes nothing, and does not turn a requested removal back into an announced one. It
// replaces an annotation of the same operation that was refused or has an earlier Term. It fails if another
// operation has an annotation there.
func (q *Requester) Request(ctx context.Context, term uint64, r membership.Removal) error {
	if lease.Term(term) != q.term {
		return fmt.Errorf("etcd: request removal of %s: %w: asked with term %d, held with %d", r.Host, lease.ErrLost, term, q.term)
	}
	a := Annotation{Member: r.Member, Name: r.Host, Peer: q.peer(r.Host), Operation: r.Operation, Term: q.term, At: r.At.UTC(), Held: r.Held}
	if _, err := decodeAnnotation([]byte(a.encode())); err != nil || strings.Contains(r.Host, "/") {
		return fmt.Errorf("etcd: request removal of %q: incomplete: %+v: %w", r.Host, a, err)
	}
	key := hostsPrefix + r.Host + removeSuffix
	err := guardedUpdate(ctx, q.kv, q.right, key, func(value []byte) ([]clientv3.Op, error) {
		put := []clientv3.Op{clientv3.OpPut(key, a.encode())}
		if value == nil {
			return put, nil
		}
		old, err := decodeAnnotation(value)
		sameRemoval := old.Member == a.Member && old.Peer == a.Peer && old.Term == a.Term
		endsAnnouncement := old.Held && !a.Held
		switch {
		case err != nil:
			return nil, fmt.Errorf("there is one that cannot be read: %w", err)
		case old.Operation != a.Operation:
			return nil, fmt.Errorf("operation %s asked for it at %s and did not take it back", old.Operation, old.At.Format(time.RFC3339))
		case old.Acting != "":
			return nil, ErrActing
		case sameRemoval && old.Refused == "" && !endsAnnouncement:
			return nil, nil
		}
		return put, nil
	})
	if err != nil {
		return fmt.Errorf("etcd: request removal of %s: %w", r.Host, err)
	}
	return nil
}

// Withdraw deletes an operation's annotation, and confirms that by a read. After nil, that annotation cannot
// cause a removal. It returns ErrActing while the Remover has claimed it.
func (q *Requester) Withdraw(ctx context.Context, host, operation string) error {
	return deleteAnnotation(ctx, q.kv, q.right, host, func(a Annotation, decodeErr error) error {
		if decodeErr != nil {
			return fmt.Errorf("it cannot be read: %w", decodeErr)
		}
		if a.Operation != operation {
			return fmt.Errorf("it is of operation %s, not of %s", a.Operation, operation)
		}
		return nil
	})
}

// WithdrawStale deletes, for the owner, an annotation that an operation left behind. open is the ID of the
// open operation, or "". It refuses that operation's annotation, because the operation withdraws it itself.
func WithdrawStale(ctx context.Context, kv clientv3.KV, host, open string) error {
	return deleteAnnotation(ctx, kv, nil, host, func(a Annotation, _ error) error {
		if open != "" && a.Operation == open {
			return fmt.Errorf("operation %s is under way and takes it back itself", open)
		}
		return nil
	})
}

// deleteAnnotation deletes a host's annotation, unless check refuses or the Remover has claimed it. Then it
// reads the key again to confirm that it is gone.
func deleteAnnotation(ctx context.Context, kv clientv3.KV, right Right, host string, check func(Annotation, error) error) error {
	key := hostsPrefix + host + removeSuffix
	err := guardedUpdate(ctx, kv, right, key, func(value []byte) ([]clientv3.Op, error) {
		if value == nil {
			return nil, nil
		}
		a, decodeErr := decodeAnnotation(value)
		if err := check(a, decodeErr); err != nil {
			return nil, err
		}
		if a.Acting != "" {
			return nil, ErrActing
		}
		return []clientv3.Op{clientv3.OpDelete(key)}, nil
	})
	if err != nil {
		return fmt.Errorf("etcd: withdraw removal of %s: %w", host, err)
	}
	g, err := kv.Get(ctx, key)
	switch {
	case err != nil:
		return fmt.Errorf("etcd: withdraw removal of %s: read back: %w", host, err)
	case len(g.Kvs) > 0:
		return fmt.Errorf("etcd: withdraw removal of %s: somebody asked for it again", host)
	}
	return nil
}

// Demote does nothing. Only K3s needs this step.
func (q *Requester) Demote(context.Context, string) error { return nil }

// Leaving returns the members that endpoints should move their clients away from: those with a removal
// annotation, and the one whose host is in maintenance. It reads the member's own store, because the caller
// has just read something newer from it. It skips unreadable values and refused removals.
func Leaving(ctx context.Context, kv pb.KVClient) (map[uint64]bool, error) {
	g, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(hostsPrefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(hostsPrefix)), Limit: 2 * maxMarks, Serializable: true})
	if err != nil {
		return nil, fmt.Errorf("etcd: read removals: %w", err)
	}
	out := map[uint64]bool{}
	add := func(member string) {
		if id, err := strconv.ParseUint(member, 16, 64); err == nil {
			out[id] = true
		}
	}
	for _, kv := range g.Kvs {
		if string(kv.Key) == downtimeKey {
			if d, err := decodeDowntime(kv.Value); err == nil {
				add(d.Member)
			}
		}
		if !strings.HasSuffix(string(kv.Key), removeSuffix) {
			continue
		}
		a, err := decodeAnnotation(kv.Value)
		if err != nil || a.Refused != "" {
			continue
		}
		add(a.Member)
	}
	return out, nil
}
