package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
)

// An API server that stops deletes its key below masterLeases, so that the Service kubernetes drops its
// address. K3s stops its etcd at the same moment, so the deletion fails. Then pods are sent to the
// stopped server for up to 25 s.
const (
	// masterLeases has a key for the address of each API server, which renews it every 10 s. After each
	// renewal, that server makes the Service match the keys (Kubernetes's pkg/controlplane/reconcilers).
	masterLeases = "/registry/masterleases/"
	// k3sAPIAddresses is K3s's copy of the Service's addresses. An etcd-only server reads it at its
	// start, and sends its kubelet there.
	k3sAPIAddresses = "k3s/apiaddresses"
	// withdrawTime is how long the other API servers get to drop an address, on a fast link. It leaves
	// time to stop K3s before the next renewal.
	withdrawTime = 7 * time.Second
	// lastCalls is about how many calls to etcd have to fit in besides. On a slow link they take seconds.
	lastCalls = 4
)

// WithdrawAPIServer takes a K3s server that is about to stop out of the Service kubernetes. It deletes
// the server's key right after a renewal, and waits until the Service has dropped the address. If the
// server runs on, it is back in the Service 10 s after the deletion.
//
// It does nothing unless exactly one API server has an address for which isOwn is true, and another
// one stays.
func WithdrawAPIServer(ctx context.Context, c *clientv3.Client, isOwn func(netip.Addr) bool) error {
	own, listed, err := findOwnKey(ctx, c, isOwn)
	if own == "" || len(listed.Kvs) < 2 {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if change := <-c.Watch(ctx, own, clientv3.WithRev(listed.Header.Revision+1)); len(change.Events) == 0 {
		return fmt.Errorf("etcd: the API server did not renew %s", own)
	}
	renewed := time.Now()
	if _, err := c.Delete(ctx, own); err != nil {
		return fmt.Errorf("etcd: delete %s: %w", own, err)
	}
	ctx, cancel = context.WithDeadline(ctx, renewed.Add(withdrawTime-lastCalls*time.Since(renewed)))
	defer cancel()
	for {
		if all, err := loadAPIAddresses(ctx, c); err == nil && !slices.ContainsFunc(all, func(a netip.AddrPort) bool { return isOwn(a.Addr()) }) {
			return nil
		}
		if !poll.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("etcd: the other API servers did not drop this one's address within %s", time.Since(renewed).Round(100*time.Millisecond))
		}
	}
}

// PrepareKeepOut returns a function that keeps an API server out of the Service until its context ends. Call
// PrepareKeepOut before WithdrawAPIServer, and the function after it. The function is nil unless exactly one API server
// has an address for which isOwn is true.
//
// It deletes the server's key at once, because on a slow link WithdrawAPIServer may have run out of time. It deletes
// the key again after each renewal, but never the last key. The server may still put its address back, but then the
// next renewal of another server drops it again.
func PrepareKeepOut(ctx context.Context, c *clientv3.Client, isOwn func(netip.Addr) bool) (func(context.Context), error) {
	own, _, err := findOwnKey(ctx, c, isOwn)
	if own == "" {
		return nil, err
	}
	isLast := []clientv3.Cmp{hasNoKeys(masterLeases, own), hasNoKeys(own+"\x00", clientv3.GetPrefixRangeEnd(masterLeases))}
	return func(ctx context.Context) {
		for range c.Watch(ctx, own, clientv3.WithCreatedNotify(), clientv3.WithFilterDelete()) {
			_, _ = c.Txn(ctx).If(isLast...).Else(clientv3.OpDelete(own)).Commit() // the next renewal tries again
		}
	}, nil
}

// hasNoKeys is the condition that a range is empty.
func hasNoKeys(from, end string) clientv3.Cmp {
	return clientv3.Compare(clientv3.CreateRevision(from), "=", 0).WithRange(end)
}

// findOwnKey lists the keys of all API servers. key is that of this host's, or "" unless there is exactly one.
func findOwnKey(ctx context.Context, kv clientv3.KV, isOwn func(netip.Addr) bool) (key string, listed *clientv3.GetResponse, err error) {
	listed, err = kv.Get(ctx, masterLeases, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return "", nil, fmt.Errorf("etcd: list the API servers: %w", err)
	}
	var own []string
	for _, kv := range listed.Kvs {
		if addr, err := netip.ParseAddr(strings.TrimPrefix(string(kv.Key), masterLeases)); err == nil && isOwn(addr) {
			own = append(own, string(kv.Key))
		}
	}
	if len(own) != 1 {
		return "", listed, nil
	}
	return own[0], listed, nil
}

// loadAPIAddresses reads K3s's copy of the addresses of the Service kubernetes.
func loadAPIAddresses(ctx context.Context, kv clientv3.KV) (all []netip.AddrPort, err error) {
	got, err := kv.Get(ctx, k3sAPIAddresses)
	if err != nil || len(got.Kvs) == 0 {
		return nil, err
	}
	err = json.Unmarshal(got.Kvs[0].Value, &all)
	return all, err
}
