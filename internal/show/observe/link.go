package observe

import (
	"context"
	"errors"
	"math"
	"net"
	"net/netip"
	"slices"
	"time"

	health "google.golang.org/grpc/health/grpc_health_v1"

	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// measureLink times gRPC health checks of one member until end. etcd answers them from memory.
// A read would not do: it waits while etcd commits, so a slow disk would look like a slow link.
func (o Options) measureLink(ctx context.Context, url string, end time.Time) RoundTrip {
	o.Etcd.Endpoints = []string{url}
	client, err := o.Etcd.Client()
	if err != nil {
		return RoundTrip{} // the answer says that the link was not measured
	}
	defer client.Close()
	check := func() error {
		ctx, cancel := rtt.WithTimeout(ctx, o.Etcd.Timeout.Std(), rtt.Connect+rtt.Request)
		defer cancel()
		_, err := health.NewHealthClient(client.ActiveConnection()).Check(ctx, &health.HealthCheckRequest{})
		if err != nil && ctx.Err() != nil {
			return context.DeadlineExceeded
		}
		return err
	}
	tick := time.NewTicker(o.sampleInterval())
	defer tick.Stop()
	_ = check() // makes the connection; it is no sample
	var samples []float64
	for time.Now().Before(end) && ctx.Err() == nil {
		begun := time.Now()
		// Any other error, such as a refused connection, says nothing about the link.
		switch err := check(); {
		case err == nil:
			samples = append(samples, time.Since(begun).Seconds())
		case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
			samples = append(samples, math.Inf(1))
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	return tripOf(samples)
}

// runsHere reports whether a member that answered at url runs on this host.
// The URL alone does not tell, because it may be the near end of a tunnel.
func runsHere(m membership.Member, url, metrics string) bool {
	if metrics == loopbackPage(url) {
		return true
	}
	return isOwnAddress(hostOf(url)) && isOwnAddress(peerHost(m))
}

func isOwnAddress(host string) bool {
	address, err := netip.ParseAddr(host)
	if err != nil || address.IsLoopback() {
		return err == nil || host == "localhost"
	}
	own, _ := net.InterfaceAddrs() // without them the member counts as a remote one
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == address
	})
}
