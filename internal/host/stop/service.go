package stop

import (
	"context"
	"net/netip"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/membership/etcd"
)

const (
	// kubeProxyTime is how long the nodes get to apply a change of a Service. kube-proxy writes its rules
	// at most once a second.
	kubeProxyTime = 1500 * time.Millisecond
	// pendingTime limits how long an API server that still runs is kept out of the Service.
	pendingTime = 10 * time.Minute
)

// leaveService takes this host's API server out of the Service kubernetes. It keeps it out until staysOut ends.
// It connects to etcd while the Lease is read, because each takes seconds on a slow link. It changes nothing until
// awaitLease has returned nil.
func (p Plan) leaveService(ctx, staysOut context.Context, awaitLease func() error) error {
	if p.K3s == nil {
		return nil
	}
	client, err := p.Etcd.Client()
	if err != nil {
		return err
	}
	isOwn := func(a netip.Addr) bool { return hasAddress(a) || p.K3s.Advertises(a) }
	keepOut, err := etcd.PrepareKeepOut(ctx, client, isOwn)
	if keepOut == nil || awaitLease() != nil {
		client.Close()
		return err
	}
	err = etcd.WithdrawAPIServer(ctx, client, isOwn)
	go func() {
		defer client.Close()
		keepOut(staysOut)
	}()
	poll.Sleep(ctx, kubeProxyTime)
	return err
}
