package kubernetes

import (
	"cmp"
	"context"
	"time"

	coordination "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/text"
	"suffrage/lease"
)

// Use is a Lease named fleet-regrade that another program holds, or has in another namespace.
type Use struct {
	Namespace string
	// Elsewhere means that the namespace is not the Store's, so the two Leases do not exclude each other.
	Elsewhere bool
	// Holder is empty if the Lease is free.
	Holder string
	// Until is renewTime plus the duration, by the holder's clock. It is zero without a duration.
	Until time.Time
}

// Uses lists the Leases named fleet-regrade that other programs use. Without the permission for all
// namespaces, it reads only the Store's namespace.
func (s *Store) Uses(ctx context.Context) ([]Use, error) {
	list, err := s.listLeases(ctx, meta.NamespaceAll)
	if apierrors.IsForbidden(err) {
		list, err = s.listLeases(ctx, s.namespace)
	}
	if err != nil {
		return nil, s.wrapError("read", err)
	}
	var uses []Use
	for _, l := range list.Items {
		u := Use{Namespace: l.Namespace, Elsewhere: l.Namespace != s.namespace, Holder: holderOf(l)}
		r, err := decodeRecord(l)
		if err != nil {
			continue // Get reports a record that cannot be read
		}
		freeInOwnNamespace := u.Holder == "" && !u.Elsewhere
		if !isForeign(l, r) || freeInOwnNamespace {
			continue
		}
		if d := durationOf(l); d > 0 && u.Holder != "" {
			u.Until = cmp.Or(l.Spec.RenewTime, l.Spec.AcquireTime, &meta.MicroTime{Time: l.CreationTimestamp.Time}).Add(d).UTC()
		}
		uses = append(uses, u)
	}
	return uses, nil
}

// isForeign reports whether another program has held the Lease since Suffrage wrote r.
func isForeign(l coordination.Lease, r lease.Record) bool {
	return r.Term == 0 || *cmp.Or(l.Spec.HolderIdentity, new("")) != formatHolderIdentity(r.Holder)
}

// maxHolder bounds a holderIdentity, in bytes.
const maxHolder = 256

// holderOf returns holderIdentity as printable text.
func holderOf(l coordination.Lease) string {
	return text.Cut(text.Line(*cmp.Or(l.Spec.HolderIdentity, new(""))), maxHolder)
}

// durationOf returns leaseDurationSeconds, or 0 if it is not set.
func durationOf(l coordination.Lease) time.Duration {
	return time.Duration(*cmp.Or(l.Spec.LeaseDurationSeconds, new(int32))) * time.Second
}

// trackVersionAge returns how long ago Get first saw this version. A new version starts at zero.
func (s *Store) trackVersionAge(v lease.Version) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v != s.foreignVersion {
		s.foreignVersion, s.firstSeenAt = v, time.Now()
	}
	return time.Since(s.firstSeenAt)
}
