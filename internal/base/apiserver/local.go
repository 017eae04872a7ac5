package apiserver

import (
	"context"
	"net"
	"net/http"
	"time"

	"suffrage/internal/base/rtt"
)

// localInterval is how often a client that uses another host's server checks whether its own is back.
const localInterval = time.Minute

// returnToLocal makes later requests go to this host's server, if that is ready. Otherwise one restart would send them over
// the network for good. It checks in the background, because a renewal of the Lease must not wait.
func (t *turns) returnToLocal(req *http.Request, remote string) {
	local := net.JoinHostPort(t.local, req.URL.Port())
	if t.local == "" || local == remote || !t.takeLocalCheck() {
		return
	}

	authorization := req.Header.Get("Authorization")
	ctx, cancel := rtt.WithTimeout(context.WithoutCancel(req.Context()), readyTime, rtt.Quorum)
	go func() {
		defer cancel()
		if t.readyStatus(ctx, local, authorization) == http.StatusOK {
			t.keep(remote, local)
		}
	}()
}

// takeLocalCheck reports whether a check is due, and counts it as made. A short command makes none.
func (t *turns) takeLocalCheck() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.chosen) < localInterval {
		return false
	}
	t.chosen = time.Now()
	return true
}
