package stop

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll"
	"suffrage/membership/etcd"
)

const (
	// masterLeases has a key for each address of the Service kubernetes: see etcd.WithdrawAPIServer.
	masterLeases = "/registry/masterleases/"
	// kubeProxyTime is how long the nodes get to apply a change of a Service. kube-proxy writes its rules
	// at most once a second.
	kubeProxyTime = 1500 * time.Millisecond
	// pendingTime limits how long an API server that still runs is kept out of the Service.
	pendingTime = 10 * time.Minute
)

// leaveService takes this host's API server out of the Service kubernetes. It keeps it out until staysOut ends.
func (p Plan) leaveService(ctx, staysOut context.Context) error {
	if p.K3s == nil {
		return nil
	}
	client, err := p.Etcd.Client()
	if err != nil {
		return err
	}
	isOwn := func(a netip.Addr) bool { return hasAddress(a) || p.K3s.Advertises(a) }
	key, err := findOwnKey(ctx, client, isOwn)
	if key == "" {
		client.Close()
		return err
	}
	err = etcd.WithdrawAPIServer(ctx, client, isOwn)
	go func() {
		defer client.Close()
		keepOut(staysOut, client, key)
	}()
	poll.Sleep(ctx, kubeProxyTime)
	return err
}

// findOwnKey returns the key of this host's API server, or "" unless there is exactly one.
func findOwnKey(ctx context.Context, kv clientv3.KV, isOwn func(netip.Addr) bool) (string, error) {
	listed, err := kv.Get(ctx, masterLeases, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return "", fmt.Errorf("list the API servers: %w", err)
	}
	var own []string
	for _, kv := range listed.Kvs {
		if addr, err := netip.ParseAddr(strings.TrimPrefix(string(kv.Key), masterLeases)); err == nil && isOwn(addr) {
			own = append(own, string(kv.Key))
		}
	}
	if len(own) != 1 {
		return "", nil
	}
	return own[0], nil
}

// keepOut deletes an API server's key after each renewal, unless it is the last one. The server may still put its
// address back, but then the next renewal of another server drops it again.
func keepOut(ctx context.Context, c *clientv3.Client, key string) {
	isLast := []clientv3.Cmp{hasNoKeys(masterLeases, key), hasNoKeys(key+"\x00", clientv3.GetPrefixRangeEnd(masterLeases))}
	for range c.Watch(ctx, key, clientv3.WithFilterDelete()) {
		_, _ = c.Txn(ctx).If(isLast...).Else(clientv3.OpDelete(key)).Commit() // the next renewal tries again
	}
}

// hasNoKeys is the condition that a range is empty.
func hasNoKeys(from, end string) clientv3.Cmp {
	return clientv3.Compare(clientv3.CreateRevision(from), "=", 0).WithRange(end)
}
