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
	// After maxFailures failed checks in a row a host cannot hold the address, and after minSuccesses
	// successful ones it can again. So a quick restart of a server does not move the address. Holder uses
	// maxFailures for its calls to the kernel too.
	maxFailures, minSuccesses = 3, 3
)

// unconfiguredAddress is an address that no server is configured for. A server answers there only if it
// listens on all addresses, as it must to serve the virtual IP.
const unconfiguredAddress = "127.0.0.2"

// Checks find out whether this host can have the address: whether its network and its servers are ready.
type Checks struct {
	network      func() error
	ports        []int
	client       ready.Client
	electionTime time.Duration
	result       atomic.Pointer[error]
}

// NewChecks returns Checks whose Err is not nil until Run has found the host healthy. network returns what
// is wrong with this host's network, and client asks the servers at the ports.
//
// election is etcd's election timeout. An election takes up to twice that, and no API server of the fleet
// serves meanwhile. So a server that accepts connections may fail for that long before the address moves.
func NewChecks(network func() error, ports []int, client ready.Client, election time.Duration) *Checks {
	c := &Checks{network: network, ports: ports, client: client, electionTime: 2 * election}
	c.setResult(errors.New("it was not checked yet"))
	return c
}

// Err returns why this host cannot hold the address, or nil if it can.
func (c *Checks) Err() error { return *c.result.Load() }

// setResult sets what Err returns.
func (c *Checks) setResult(err error) { c.result.Store(&err) }

// Run checks every second until ctx ends. It changes the result of Err only after several checks in a row
// agree.
func (c *Checks) Run(ctx context.Context) {
	next := time.NewTicker(checkInterval) // a server that hangs does not delay the next check further
	defer next.Stop()
	var successes, failures int // in a row
	var failingSince time.Time
	for ctx.Err() == nil {
		now := time.Now()
		wait, err := c.checkOnce(ctx)
		if failures == 0 {
			failingSince = now
		}
		if err == nil {
			successes, failures = successes+1, 0
		} else {
			successes, failures = 0, failures+1
		}
		if failures >= maxFailures && time.Since(failingSince) >= wait {
			c.setResult(err)
		}
		if successes >= minSuccesses {
			c.setResult(nil)
		}
		select {
		case <-ctx.Done():
		case <-next.C:
		}
	}
}

// checkOnce checks the network and then each port. It returns the first failure, and how long that must
// last before it counts. Only a server that does not refuse the connection gets time for an election.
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
