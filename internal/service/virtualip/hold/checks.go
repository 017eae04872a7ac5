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
	// checkEvery is the time between two checks.
	checkEvery = time.Second
	// failures in a row make a host unable to hold the address, and successes able again. A restart of
	// a server that takes less does not move the address.
	failures, successes = 3, 3
)

// anyAddress stands for an address that a server does not know. It answers there only if it listens on
// all addresses, as it has to for the fleet's.
const anyAddress = "127.0.0.2"

// Checks find out whether this host can have the address: whether its network and its servers are ready.
type Checks struct {
	network func() error
	ports   []int
	client  ready.Client
	elects  time.Duration
	bad     atomic.Pointer[error]
}

// NewChecks has no results before Run. network says what is wrong with the network of this host, and client asks the
// servers at the ports. etcd elects a leader within twice the election timeout. An API server does not serve
// meanwhile, nor does any other one, so the address stays for that long.
func NewChecks(network func() error, ports []int, client ready.Client, election time.Duration) *Checks {
	c := &Checks{network: network, ports: ports, client: client, elects: 2 * election}
	c.set(errors.New("it was not checked yet"))
	return c
}

// Err is why this host cannot hold the address; nil if it can.
func (c *Checks) Err() error { return *c.bad.Load() }

func (c *Checks) set(err error) { c.bad.Store(&err) }

// Run checks until ctx ends.
func (c *Checks) Run(ctx context.Context) {
	next := time.NewTicker(checkEvery) // a server that hangs does not delay the next check further
	defer next.Stop()
	good, bad, began := 0, 0, time.Time{}
	for ctx.Err() == nil {
		now := time.Now()
		wait, err := c.check(ctx)
		if bad == 0 {
			began = now
		}
		if err == nil {
			good, bad = good+1, 0
		} else if good, bad = 0, bad+1; bad >= failures && time.Since(began) >= wait {
			c.set(err)
		}
		if good >= successes {
			c.set(nil)
		}
		select {
		case <-ctx.Done():
		case <-next.C:
		}
	}
}

// check gives the first failure, and how long it has to last before it counts.
func (c *Checks) check(ctx context.Context) (time.Duration, error) {
	if err := c.network(); err != nil {
		return 0, err
	}
	for _, port := range c.ports {
		if err := c.client.Ask(ctx, net.JoinHostPort(anyAddress, strconv.Itoa(port))); err != nil {
			wait := c.elects
			if errors.Is(err, syscall.ECONNREFUSED) {
				wait = 0
			}
			return wait, fmt.Errorf("port %d does not serve: %w", port, err)
		}
	}
	return 0, nil
}
