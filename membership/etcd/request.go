package etcd

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/strict"
	"suffrage/membership"
)

const (
	requestKey = "/suffrage/request"
	// permissionKey names the request that is Permitted. Older controllers reject a request with a new
	// field. They ignore this key, so with them the request waits for mode active.
	permissionKey = "/suffrage/permission"
)

// RequestedError is why a request was not put: there is one already.
type RequestedError struct{ There membership.Request }

func (e *RequestedError) Error() string {
	return "etcd: there is a request already: " + e.There.String()
}

// LoadRequest gives nil where there is none.
func LoadRequest(ctx context.Context, kv clientv3.KV) (*membership.Request, error) {
	read, err := readKeys(ctx, kv, clientv3.OpGet(requestKey), clientv3.OpGet(permissionKey))
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w", requestKey, err)
	}
	request, permission := read.Responses[0].GetResponseRange().Kvs, read.Responses[1].GetResponseRange().Kvs
	if len(request) == 0 {
		return nil, nil
	}
	r, err := readRequest(request[0].Value)
	if err != nil {
		return nil, fmt.Errorf("etcd: read %s: %w: %s", requestKey, err, unknownVersion)
	}
	if len(permission) > 0 { // an older version may have left that of an earlier request
		p := readSaid[string](permission[0].Value)
		r.Permitted = p != nil && p.Value == r.Command() && p.By == r.By && p.At.Equal(r.At)
	}
	return &r, nil
}

// putRequest returns the writes of a request and its permission.
func putRequest(r membership.Request) (writes []clientv3.Op, err error) {
	if r.Permitted {
		if writes, err = put(permissionKey, permissionKey, Said[string]{Value: r.Command(), By: r.By, At: r.At}); err != nil {
			return nil, err
		}
	}
	r.Permitted = false
	request, err := put(requestKey, requestKey, r)
	return append(writes, request...), err
}

func deleteRequest() []clientv3.Op {
	return []clientv3.Op{clientv3.OpDelete(requestKey), clientv3.OpDelete(permissionKey)}
}

func readRequest(data []byte) (r membership.Request, err error) {
	if err := strict.JSON(data, maxMark, &r); err != nil {
		return membership.Request{}, err
	}
	if err := r.Validate(); err != nil {
		return membership.Request{}, err
	}
	return r, nil
}

// PutRequest asks for something, unless something is asked for already: then the
// error is a RequestedError. Only a request for a number of voters may give way to
// it: see membership.Request.Displaces.
func PutRequest(ctx context.Context, kv clientv3.KV, r membership.Request) error {
	if err := r.Validate(); err != nil {
		return fmt.Errorf("etcd: request: %w", err)
	}
	return guardedUpdate(ctx, kv, nil, requestKey, func(value []byte) ([]clientv3.Op, error) {
		if value != nil {
			there, err := readRequest(value)
			switch {
			case err != nil:
				return nil, fmt.Errorf("etcd: there is a request at %s already, and it cannot be read: %w", requestKey, err)
			case !r.Displaces(there):
				return nil, &RequestedError{there}
			}
		}
		writes, err := putRequest(r)
		if err != nil {
			return nil, err
		}
		return keep(ctx, kv, writes, Word{r.At, r.By, r.Command(), r.Reason})
	})
}

// ClearRequest takes away this very request, once it was taken up or refused;
// where it is gone, or another one is there, it does nothing.
func ClearRequest(ctx context.Context, kv clientv3.KV, right Right, r membership.Request) error {
	return guardedUpdate(ctx, kv, right, requestKey, func(value []byte) ([]clientv3.Op, error) {
		if value == nil {
			return nil, nil
		}
		there, err := readRequest(value)
		if err != nil {
			return nil, fmt.Errorf("etcd: read %s: %w", requestKey, err)
		}
		if !there.Same(r) {
			return nil, nil
		}
		return deleteRequest(), nil
	})
}
