// Package kubernetes keeps the Lease in a coordination.k8s.io Lease named
// fleet-regrade, in a namespace of the owner's choice.
//
// The record is one annotation, in the JSON form that etcd's key has. The spec says
// the same to other programs, so they can share the Lease in the ordinary way. A
// holderIdentity that is not the record's belongs to such a program: see foreign.go.
//
// The Version is the Lease's resourceVersion, and the Floor is the resourceVersion of the list that
// returned it. With etcd behind the API server, these are the key's mod revision and etcd's revision.
package kubernetes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	coordination "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/lease"
)

// Annotation is the annotation of the Lease that holds the record.
const Annotation = "suffrage.io/lease"

// Store keeps the record in the Lease of one namespace.
type Store struct {
	api       *apiserver.Client
	namespace string

	mu             sync.Mutex
	foreignVersion lease.Version // the newest that another program wrote
	firstSeenAt    time.Time     // when Get first saw it
}

// EtcdKey returns the key under which the API server keeps the Lease in etcd. Its mod revision is the
// Lease's Version, so a transaction in etcd can depend on the Lease.
//
// Kubernetes does not promise this layout, but has never changed it for Leases. The key exists only if
// --etcd-prefix is /registry, which is the default of kube-apiserver and K3s.
func (s *Store) EtcdKey() string { return StoredKey(s.namespace) }

// Get reads the record with a list that names no resourceVersion. Such a list is never stale, and it
// carries the datastore's revision.
func (s *Store) Get(ctx context.Context) (lease.Seen, error) {
	list, err := s.listLeases(ctx, s.namespace)
	if err != nil {
		return lease.Seen{}, s.wrapError("read", err)
	}
	floor, err := strconv.ParseUint(list.ResourceVersion, 10, 63)
	if err != nil {
		return lease.Seen{}, s.wrapError("read", fmt.Errorf("the list's resourceVersion is %.50q, not a number that Terms could grow with", list.ResourceVersion))
	}
	// The revision is a valid Floor. A new Term is at most one above the Floor that was read, and its
	// write raised the revision.
	seen := lease.Seen{Floor: lease.Term(floor)}
	if len(list.Items) == 0 {
		return seen, nil
	}
	l := list.Items[0]
	if l.Name != lease.Name || l.ResourceVersion == "" {
		return lease.Seen{}, s.wrapError("read", fmt.Errorf("the API server answered with Lease %.50q, version %.50q", l.Name, l.ResourceVersion))
	}
	seen.Version = lease.Version(l.ResourceVersion)
	if seen.Record, err = decodeRecord(l); err != nil {
		return lease.Seen{}, advice.Errorf("%w: Lease %s/%s: annotation %s: %w: look with '%s'; if no newer Suffrage wrote it, delete the Lease",
			lease.ErrUnreadable, s.namespace, lease.Name, Annotation, err, advice.Run("kubectl -n %s get lease %s -o yaml", s.namespace, lease.Name))
	}
	if isForeign(l, seen.Record) {
		seen.Foreign = &lease.Foreign{Holder: holderOf(l), Duration: durationOf(l), Unchanged: s.trackVersionAge(seen.Version)}
	}
	return seen, nil
}

// listLeases reads the Leases named fleet-regrade in one namespace, or in all.
func (s *Store) listLeases(ctx context.Context, namespace string) (list coordination.LeaseList, err error) {
	err = s.api.Verb("GET").NamespaceIfScoped(namespace, namespace != meta.NamespaceAll).Resource("leases").
		Param("fieldSelector", "metadata.name="+lease.Name).Do(ctx).Into(&list)
	return list, err
}

// decodeRecord returns the record in a Lease's annotation. It is zero if another program created or
// replaced the Lease.
func decodeRecord(l coordination.Lease) (lease.Record, error) {
	text, ok := l.Annotations[Annotation]
	if !ok {
		return lease.Record{}, nil
	}
	return lease.Decode([]byte(text))
}

// formatHolderIdentity returns a holder's holderIdentity, as client-go's leader election would write it.
func formatHolderIdentity(h lease.Holder) string {
	if h == (lease.Holder{}) {
		return ""
	}
	return h.Host + "_" + h.Instance
}

// Put creates the Lease, or patches it if its resourceVersion is still old. A patch keeps what others
// have added, such as labels.
func (s *Store) Put(ctx context.Context, r lease.Record, old lease.Version) (lease.Version, error) {
	if err := r.Validate(); err != nil {
		return "", s.wrapError("write", err)
	}
	body, err := encodeLease(r, old, time.Now())
	if err != nil {
		return "", s.wrapError("write", err)
	}
	var req *rest.Request
	if old == "" {
		req = s.api.Verb("POST").SetHeader("Content-Type", "application/json")
	} else if _, err := strconv.ParseUint(string(old), 10, 64); err != nil {
		return "", s.wrapError("write", fmt.Errorf("version %.50q is not a resourceVersion", old))
	} else {
		req = s.api.Verb("PATCH").SetHeader("Content-Type", string(types.MergePatchType)).Name(lease.Name)
	}
	var l coordination.Lease
	err = req.Namespace(s.namespace).Resource("leases").Body(body).Do(ctx).Into(&l)
	switch {
	case err == nil && l.ResourceVersion != "":
		return lease.Version(l.ResourceVersion), nil
	case err == nil:
		return "", s.wrapError("write", errors.Join(lease.ErrUnknown, errors.New("the answer has no resourceVersion")))
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err), old != "" && apierrors.IsNotFound(err):
		return "", s.wrapError("write", lease.ErrConflict)
	case isDefiniteRejection(err):
		return "", s.wrapError("write", err)
	default:
		return "", s.wrapError("write", errors.Join(lease.ErrUnknown, err))
	}
}

// encodeLease returns the JSON that stores r: a new Lease if old is empty, and otherwise a merge patch.
// In a patch, null clears a field.
func encodeLease(r lease.Record, old lease.Version, now time.Time) ([]byte, error) {
	text, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	metadata := map[string]any{"annotations": map[string]string{Annotation: string(text)}}
	if old == "" {
		metadata["name"] = lease.Name
	} else {
		metadata["resourceVersion"] = string(old)
	}
	var holder any
	if r.Holder != (lease.Holder{}) {
		holder = formatHolderIdentity(r.Holder)
	}
	return json.Marshal(map[string]any{
		"apiVersion": "coordination.k8s.io/v1",
		"kind":       "Lease",
		"metadata":   metadata,
		"spec": map[string]any{
			"holderIdentity":       holder,
			"leaseDurationSeconds": int32((r.Duration.Std() + time.Second - 1) / time.Second),
			"acquireTime":          meta.NewMicroTime(r.Since),
			"renewTime":            meta.NewMicroTime(now),
		},
	})
}

// isDefiniteRejection reports whether the API server rejected a write before it sent it to etcd. After
// any other error, such as the server's own timeout, the write may still take effect.
func isDefiniteRejection(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) ||
		apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err) || apierrors.IsRequestEntityTooLargeError(err) || apierrors.IsTooManyRequests(err)
}

// New returns a Store that uses the API server in cfg. It connects at the first call. Close it after
// use.
func New(cfg *rest.Config, namespace string) (*Store, error) {
	settings := apiserver.DefaultConfig()
	settings.Namespace = namespace
	if err := settings.Validate(); err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	scheme := runtime.NewScheme()
	if err := coordination.AddToScheme(scheme); err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	c, err := apiserver.New(cfg, coordination.SchemeGroupVersion, scheme)
	if err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	return &Store{api: c, namespace: namespace}, nil
}

// Close closes the connections.
func (s *Store) Close() { s.api.Close() }

// wrapError adds the operation and the Lease's name to an error, and advice if there is any.
func (s *Store) wrapError(op string, err error) error {
	help := ""
	switch {
	case apierrors.IsNotFound(err):
		help = fmt.Sprintf("create it with '%s'", advice.Run("kubectl create namespace %s", s.namespace))
	case apierrors.IsInvalid(err):
		help = "all annotations of an object may have 256 KiB together, of which the record takes up to 95: remove what others put there"
	}
	return s.api.Failed(fmt.Sprintf("lease: %s Lease %s/%s", op, s.namespace, lease.Name), err, help)
}

// StoredKey is EtcdKey for a caller without an API server.
func StoredKey(namespace string) string { return "/registry/leases/" + namespace + "/" + lease.Name }

// protobufPrefix begins every object that an API server stores as protobuf, which is its default.
const protobufPrefix = "k8s\x00"

// DecodeStored returns the record in a value that was read from etcd at StoredKey. Its holder is zero if
// another program has taken the Lease.
func DecodeStored(value []byte) (lease.Record, error) {
	wrapped, isProtobuf := bytes.CutPrefix(value, []byte(protobufPrefix))
	if !isProtobuf {
		return lease.Record{}, errors.New("lease: the API server stores the Lease encrypted or as JSON")
	}
	var wrapper runtime.Unknown
	var l coordination.Lease
	if err := errors.Join(wrapper.Unmarshal(wrapped), l.Unmarshal(wrapper.Raw)); err != nil {
		return lease.Record{}, fmt.Errorf("%w: %w", lease.ErrUnreadable, err)
	}
	r, err := decodeRecord(l)
	if err != nil {
		return lease.Record{}, fmt.Errorf("%w: annotation %s: %w", lease.ErrUnreadable, Annotation, err)
	}
	if isForeign(l, r) {
		r.Holder = lease.Holder{}
	}
	return r, nil
}
