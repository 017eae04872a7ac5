// Package nodelease keeps this host's Node Ready while Suffrage restarts its K3s.
//
// A K3s server starts its kubelet only once its own API server is ready. On slow links that takes
// minutes. The containers keep running meanwhile, but nobody renews the Node's Lease. After 50 s
// Kubernetes takes the pods out of their Services, and five minutes later it evicts them. It accepts a
// renewed Lease alone as a sign of life (tryUpdateNodeHealth in pkg/controller/nodelifecycle).
//
// So the host's own agent renews the Lease until the kubelet is back. If the host dies, the renewals
// end, and Kubernetes reacts as usual.
package nodelease

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
)

const (
	// maxCoverTime limits the renewals after a restart. It lasts for a join and the start of an API
	// server, with their default timeouts. After it, Kubernetes may move the pods off a broken K3s.
	maxCoverTime = 15 * time.Minute
	// staleAfter is a little longer than the 10 s after which a working kubelet renews the Lease.
	staleAfter = 12 * time.Second
	// readInterval is the time between two reads of the Lease.
	readInterval = 4 * time.Second
	// callTimeout limits one call on a LAN. Several can fail before Kubernetes reacts.
	callTimeout = 4 * time.Second
	// kubeletRenewals prove that the new kubelet works. The first may be the old kubelet's last.
	kubeletRenewals = 2
)

// Lease is the Lease of this host's Node.
type Lease interface {
	// Read returns the time of the last renewal, and whether the kubelet made it.
	Read(ctx context.Context) (renewed string, byKubelet bool, err error)
	Renew(ctx context.Context) error
	Close()
}

// Keeper renews the Lease during restarts of K3s, and only while the kubelet does not.
type Keeper struct {
	open func() (Lease, error)
	log  *slog.Logger
	wake chan struct{}

	mu       sync.Mutex
	restarts int       // that are under way
	until    time.Time // the end of the cover for the last restart
	renewals int       // by the kubelet, since that restart
}

// NewKeeper returns a Keeper that calls open at each restart. It does nothing until Run.
func NewKeeper(open func() (Lease, error), log *slog.Logger) *Keeper {
	return &Keeper{open: open, log: log, wake: make(chan struct{}, 1)}
}

// Cover calls restart, which reports whether it may have stopped K3s. It does not wait for the kubelet.
func (k *Keeper) Cover(restart func() (stopped bool)) {
	k.mu.Lock()
	k.restarts++
	k.mu.Unlock()
	select {
	case k.wake <- struct{}{}:
	default:
	}
	stopped := restart()

	k.mu.Lock()
	defer k.mu.Unlock()
	k.restarts--
	if stopped {
		k.until, k.renewals = time.Now().Add(maxCoverTime), 0
	}
}

// Run renews the Lease whenever that is needed, until the context ends.
func (k *Keeper) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.wake:
		}
		switch lease, err := k.open(); {
		case errors.Is(err, fs.ErrNotExist): // no kubelet has run here
		case err != nil:
			k.log.Warn("the Node may become NotReady while K3s restarts", "err", err)
		default:
			k.keep(ctx, lease)
			lease.Close()
		}
	}
}

// keep renews the Lease whenever it is stale, until the kubelet is back or the cover ends.
func (k *Keeper) keep(ctx context.Context, lease Lease) {
	var (
		last           string
		changed        = time.Now()
		logged, warned bool
	)
	for ; ctx.Err() == nil && k.isCovering(); poll.Sleep(ctx, readInterval) {
		call, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+2*rtt.Quorum)
		renewed, byKubelet, err := lease.Read(call)
		switch {
		case err != nil:
		case byKubelet && last != "" && renewed != last:
			last, changed = renewed, time.Now()
			k.countRenewal()
		case time.Since(changed) < staleAfter:
			last = renewed
		default:
			last = renewed
			if err = lease.Renew(call); err == nil {
				changed = time.Now()
			}
			if err == nil && !logged {
				k.log.Info("renewing the Node's Lease until the kubelet is back")
				logged = true
			}
		}
		cancel()
		if err != nil && ctx.Err() == nil && !warned && time.Since(changed) > 2*staleAfter {
			k.log.Warn("the Node may become NotReady while K3s restarts", "err", err)
			warned = true
		}
	}
}

func (k *Keeper) isCovering() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.restarts > 0 || k.renewals < kubeletRenewals && time.Now().Before(k.until)
}

func (k *Keeper) countRenewal() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.renewals++
}
