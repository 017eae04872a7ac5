package fleet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/rtt"
	"suffrage/membership/etcd"
)

// probeAfter is longer than a call to etcd takes on a LAN.
const probeAfter = 500 * time.Millisecond

// CallExplained runs a call to etcd at these https:// endpoints, and says why it has timed out. etcd's client
// retries every failed connection and then reports only the timeout. So a slow call gets connections of its own
// beside it, which fail with the cause. That adds no time.
func CallExplained(ctx context.Context, endpoints []string, config *tls.Config, call func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	causes := make([]string, len(endpoints))
	var probes sync.WaitGroup
	for i, endpoint := range endpoints {
		probes.Go(func() {
			select {
			case <-ctx.Done():
			case <-time.After(probeAfter):
				address := strings.TrimPrefix(endpoint, "https://")
				causes[i] = address + ": " + probeEndpoint(ctx, address, config)
			}
		})
	}
	err := call()
	cancel()
	probes.Wait()
	if !errors.Is(err, context.DeadlineExceeded) || len(causes) == 0 || causes[0] == "" {
		return err
	}
	return timeoutError{strings.Join(summarizeCauses(causes), "; ")}
}

// timeoutError is context.DeadlineExceeded with its causes.
type timeoutError struct{ causes string }

func (e timeoutError) Error() string { return e.causes }

func (timeoutError) Unwrap() error { return context.DeadlineExceeded }

// summarizeCauses keeps a message short in a large fleet.
func summarizeCauses(causes []string) []string {
	const most = 5
	if len(causes) <= most {
		return causes
	}
	return append(causes[:most:most], fmt.Sprintf("and %d more", len(causes)-most))
}

// probeEndpoint says how far a connection gets until ctx ends.
func probeEndpoint(ctx context.Context, address string, config *tls.Config) string {
	conn, err := rtt.Dial(ctx, address)
	if err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(address) // the dial has checked it
		client := tls.Client(conn, config)
		if err = client.Handshake(); err == nil {
			_, err = client.Read(make([]byte, 1)) // with TLS 1.3 a server rejects a certificate after the handshake
		}
		if err == nil || ctx.Err() != nil {
			return "it accepts connections, but does not answer in time, so it may have no quorum"
		}
	}
	if ctx.Err() != nil {
		err = context.DeadlineExceeded
	}
	what, _ := etcd.Explain(err, "https://"+address)
	return what
}
