package daemon

import (
	"context"
	"sync/atomic"
	"time"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

const (
	// warmRoundTrip is the shortest round trip at which a warmState is worth keeping.
	warmRoundTrip = 50 * time.Millisecond
	// warmInterval is the time between two checks of it.
	warmInterval = 10 * time.Second
)

// warmState is what a server keeps ready on slow links, so that it can read the fleet's state for a K3s
// agent at once. That caller has already spent three round trips to get here.
type warmState struct {
	pool      etcd.Pool
	apiServer atomic.Value // a string: the result of FindReady
}

// run keeps the state fresh until ctx ends. On a LAN and on a standby it stays empty.
func (w *warmState) run(ctx context.Context, s settings.Settings) {
	defer w.pool.Close()
	for poll.Sleep(ctx, warmInterval) {
		if rtt.Slowest() < warmRoundTrip || s.LacksEtcdCertificates() || host.Fenced(s.Data) != nil {
			w.pool.Close()
			s.Kubernetes.Ready = ""
		} else {
			w.pool.Refresh(ctx, s.Refreshed().Etcd)
			s.Kubernetes.Ready = s.Kubernetes.FindReady(ctx)
		}
		w.apiServer.Store(s.Kubernetes.Ready)
	}
}

// open is fleet.Open with what was kept.
func (w *warmState) open(path string, progress fleet.Progress) (*fleet.Client, error) {
	s, key, roster, err := settings.LoadHost(path)
	if err != nil {
		return nil, err
	}
	s.Kubernetes.Ready, _ = w.apiServer.Load().(string)
	f, err := fleet.New(s, key, roster, progress)
	if err == nil {
		f.Pool = &w.pool
	}
	return f, err
}
