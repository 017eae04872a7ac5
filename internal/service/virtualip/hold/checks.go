package hold

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"suffrage/internal/base/ready"
)

const (
	// checkInterval is the time between two checks.
	checkInterval = time.Second
	// maxFailures in a row make a host unable to hold the address, and successes able again. A restart of
	// a server that takes less does not move the address.
	maxFailures, minSuccesses = 3, 3
)

// unconfiguredAddress stands for an address that a server does not know. It answers there only if it listens on
// all addresses, as it has to for the fleet's.
const unconfiguredAddress = "127.0.0.2"

// Checks find out whether this host can have the address: whether its network and its servers are ready.
type Checks struct {
	network      func() error
	ports        []int
	client       ready.Client
	electionTime time.Duration
	result       atomic.Pointer[error]
}

// NewChecks has no results before Run. network says what is wrong with the network of this host, and client asks the
// servers at the ports. etcd elects a leader within twice the election timeout. An API server does not serve
// meanwhile, nor does any other one, so the address stays for that long.
func NewChecks(network func() error, ports []int, client ready.Client, election time.Duration) *Checks {
	c := &Checks{network: network, ports: ports, client: client, electionTime: 2 * election}
	c.setResult(errors.New("it was not checked yet"))
	return c
}

// Err is why this host cannot hold the address; nil if it can.
func (c *Checks) Err() error { return *c.result.Load() }

func (c *Checks) setResult(err error) { c.result.Store(&err) }

// Run checks until ctx ends.
func (c *Checks) Run(ctx context.Context) {
	next := time.NewTicker(checkInterval) // a server that hangs does not delay the next check further
	defer next.Stop()
	good, bad, began := 0, 0, time.Time{}
	for ctx.Err() == nil {
		now := time.Now()
		wait, err := c.checkOnce(ctx)
		if bad == 0 {
			began = now
		}
		if err == nil {
			good, bad = good+1, 0
		} else if good, bad = 0, bad+1; bad >= maxFailures && time.Since(began) >= wait {
			c.setResult(err)
		}
		if good >= minSuccesses {
			c.setResult(nil)
		}
		select {
		case <-ctx.Done():
		case <-next.C:
		}
	}
}

// checkOnce gives the first failure, and how long it has to last before it counts.
func (c *Checks) checkOnce(ctx context.Context) (time.Duration, error) {
	if err := c.network(); err != nil {
		return 0, err
	}
	for _, port := range c.ports {
		if err := c.client.Ask(ctx, net.JoinHostPort(unconfiguredAddress, strconv.Itoa(port))); err != nil {
			wait := c.electionTime
			if errors.Is(err, syscall.ECONNREFUSED) {
				wait = 0
			}
			return wait, fmt.Errorf("port %d does not serve: %w", port, err)
		}
	}
	return 0, nil
}
