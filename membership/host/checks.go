package host

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/ready"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/internal/k3s/k3sconfig"
)

// Prober asks the parts of this host's K3s server.
type Prober interface {
	// Ask returns nil if the API server at an address and port is ready.
	Ask(ctx context.Context, at string) error
	// NodeLease returns a text that changes whenever the kubelet renews its Node's Lease.
	NodeLease(ctx context.Context) (string, error)
}

const (
	// checkInterval is the least time between two checks of one process.
	checkInterval = time.Second
	// checkTimeout keeps a server that hangs from delaying its facts. On slow links it grows, because the API
	// server reads through the quorum. maxCheckTimeout is the limit: an agent drops facts that take 5 s.
	checkTimeout, maxCheckTimeout = 2 * time.Second, 4 * time.Second
	// nodeLeaseTime is the duration of a Node's Lease. The kubelet renews it four times as often.
	nodeLeaseTime = 40 * time.Second
	// maxCheckError is in bytes. The text goes into the operation's record.
	maxCheckError = 160
)

// checkCache has what the checks found out about one process of K3s.
type checkCache struct {
	mu      sync.Mutex
	unit    UnitState
	checked time.Time
	result  fitness.ServerChecks
	// lease is the newest text of the Node's Lease, and renewed is when it was seen to change. The
	// first text proves nothing, because the previous process may have written it.
	lease   string
	renewed time.Time
}

// checkComponents reports whether K3s's API server and kubelet work. It asks at most once in checkInterval, and
// returns nil without a Prober.
func (s *Server) checkComponents(ctx context.Context, unit UnitState) *fitness.ServerChecks {
	k, w := s.options.K3s, &s.checkCache
	if k.Probe == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unit != unit {
		w.unit, w.checked, w.lease, w.renewed = unit, time.Time{}, "", time.Time{}
	}
	if time.Since(w.checked) < checkInterval {
		return new(w.result)
	}
	ctx, cancel := context.WithTimeout(ctx, min(checkTimeout+rtt.Quorum.Duration(), maxCheckTimeout))
	defer cancel()
	api := errors.New("K3s does not run")
	var kubelet error
	hasKubelet := k.runsKubelet(unit)
	switch {
	case unit.Running:
		var both sync.WaitGroup
		if hasKubelet {
			both.Go(func() { kubelet = w.checkKubelet(ctx, k.Probe) })
		}
		api = k.checkAPI(ctx)
		both.Wait()
	case hasKubelet:
		kubelet = api
	}
	w.checked = time.Now()
	w.result = fitness.ServerChecks{APIServer: formatCheckError(api), Kubelet: formatCheckError(kubelet), Misrouted: errors.Is(kubelet, ready.ErrAPIDisabled)}
	return new(w.result)
}

// checkAPI returns nil if this host's API server is ready at the address that the other hosts use.
func (k *K3s) checkAPI(ctx context.Context) error {
	s, err := k.Settings(ctx)
	if err != nil {
		return err
	}
	return k.Probe.Ask(ctx, net.JoinHostPort(cmp.Or(k.Address, "127.0.0.1"), cmp.Or(s.Port(), k3sconfig.DefaultPort)))
}

// checkKubelet returns nil if the kubelet of this process has renewed its Node's Lease lately. The
// Node's condition cannot tell: it stays Ready for 50 s without a kubelet.
func (w *checkCache) checkKubelet(ctx context.Context, p Prober) error {
	lease, err := p.NodeLease(ctx)
	if err == nil {
		if w.lease != "" && lease != w.lease {
			w.renewed = time.Now()
		}
		w.lease = lease
	}
	if time.Since(w.renewed) < nodeLeaseTime {
		return nil
	}
	return cmp.Or(err, errors.New("it has not renewed its Node's Lease"))
}

// formatCheckError returns an error as one short line for a report, or "" for nil.
func formatCheckError(err error) string {
	if err == nil {
		return ""
	}
	return text.CutMiddle(text.Line(err.Error()), maxCheckError/4, maxCheckError) // a chain of errors ends with its cause
}
