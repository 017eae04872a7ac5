package fleet

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/rtt"
	"suffrage/internal/rules/event"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// A host must not give itself a vote, because that brings K3s's token. An admission policy keeps the hosts from changing
// the marks on Nodes. An annotation that appears while that policy is missing may be a host's own, so it never counts.
// The leading controller remembers which ones do.

// ReadMarks merges the marks in etcd with those on Nodes. After an error it returns those that it could
// read.
func ReadMarks(ctx context.Context, kv clientv3.KV, nodes *kube.Nodes) (kube.Look, error) {
	look, err := store{kv: kv, nodes: nodes}.listMarks(ctx)
	return look.Look, err
}

// mergedLook has the merged marks in Look, and both sources beside it.
type mergedLook struct {
	kube.Look
	byCommand, onNodes map[string]membership.Mark
}

// ReadNodeMarks returns only the marks on Nodes that count, by host.
func (f *Client) ReadNodeMarks(ctx context.Context) (map[string]membership.Mark, error) {
	look, err := store{kv: f.KV, nodes: f.Nodes}.dropUntrustedMarks(ctx, func() (kube.Look, error) { return f.Nodes.Look(ctx) })
	return look.Marks, err
}

// LacksMarkPolicy reports whether K3s's hosts are known to be able to change the marks on Nodes.
func (f *Client) LacksMarkPolicy(ctx context.Context) bool {
	if f.Nodes == nil || !f.Settings.Distro().Embedded {
		return false
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	isProtected, err := f.Nodes.AreMarksProtected(ctx)
	return err == nil && !isProtected
}

// listMarks is ReadMarks.
func (b store) listMarks(ctx context.Context) (mergedLook, error) {
	if b.nodes == nil {
		said, err := etcd.Marks(ctx, b.kv)
		return mergedLook{Look: kube.Look{Marks: said}, byCommand: said}, err
	}
	return b.addStoredMarks(ctx, func() (kube.Look, error) { return b.nodes.Look(ctx) })
}

// addStoredMarks reads the marks in etcd beside the Nodes, and merges them.
func (b store) addStoredMarks(ctx context.Context, readNodes func() (kube.Look, error)) (mergedLook, error) {
	readStored := Begin(func() (map[string]membership.Mark, error) { return etcd.Marks(ctx, b.kv) })
	look, onErr := b.dropUntrustedMarks(ctx, readNodes)
	said, err := readStored()
	all := map[string]membership.Mark{}
	maps.Copy(all, said)
	for host, m := range look.Marks {
		all[host] = said[host].And(m)
	}
	merged := mergedLook{Look: look, byCommand: said, onNodes: look.Marks}
	merged.Marks = all
	return merged, errors.Join(err, onErr)
}

// SeenMarks returns the marks that a leading controller has reported last. The controller's loop calls it.
func (b store) SeenMarks(ctx context.Context) (map[string]event.HostMarks, error) {
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return etcd.LoadSeenMarks(ctx, b.kv)
}

// SaveSeenMarks stores those of one host, if this is the leading controller.
func (b store) SaveSeenMarks(ctx context.Context, host string, marks event.HostMarks, at time.Time) error {
	if b.leader == nil {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return etcd.SaveSeenMarks(ctx, b.kv, *b.leader, host, marks, at)
}

// dropUntrustedMarks reads the Nodes, and takes out each annotation "eligible" that a host may have set.
func (b store) dropUntrustedMarks(ctx context.Context, readNodes func() (kube.Look, error)) (kube.Look, error) {
	readTrust := Begin(func() (etcd.AnnotationTrust, error) { return etcd.LoadAnnotationTrust(ctx, b.kv) })
	look, nodesErr := readNodes()
	stored, storedErr := readTrust()
	trust, policyErr := judgeAnnotations(look.Marks, stored, func() (bool, error) { return b.nodes.AreMarksProtected(ctx) })
	for host, counts := range trust {
		if !counts {
			mark, node := look.Marks[host], look.States[host]
			mark.Eligible, node.UntrustedMark = nil, true
			look.Marks[host], look.States[host] = mark, node
		}
	}
	if err := cmp.Or(nodesErr, storedErr, policyErr); err != nil {
		return look, err
	}
	b.saveAnnotationTrust(ctx, stored, trust)
	return look, nil
}

// judgeAnnotations says which annotations "eligible" count. It calls isProtected only for a new one. After an error the
// result is only for display.
func judgeAnnotations(marks map[string]membership.Mark, stored etcd.AnnotationTrust, isProtected func() (bool, error)) (
	trust etcd.AnnotationTrust, err error) {
	isProtected = sync.OnceValues(isProtected)
	trust = etcd.AnnotationTrust{}
	for host, mark := range marks {
		switch counts, isKnown := stored[host]; {
		case !mark.IsEligible():
		case stored == nil: // the annotations from before an upgrade stay valid
			trust[host] = true
		case isKnown:
			trust[host] = counts
		default:
			if counts, err = isProtected(); err == nil {
				trust[host] = counts
			}
		}
	}
	return trust, err
}

// saveAnnotationTrust stores a change, if this is the leading controller.
func (b store) saveAnnotationTrust(ctx context.Context, stored, trust etcd.AnnotationTrust) {
	if !b.embedded { // each host has a certificate for Suffrage's own etcd, and can set any mark there
		trust = nil
	}
	isSame := maps.Equal(stored, trust) && (stored == nil) == (trust == nil)
	if b.leader != nil && !isSame {
		_ = etcd.SaveAnnotationTrust(ctx, b.kv, *b.leader, trust) // as with a full database: the next round tries again
	}
}
