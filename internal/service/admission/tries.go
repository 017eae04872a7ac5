package admission

import (
	"errors"
	"io"
	"net/netip"
	"sync"
	"time"
)

const (
	// maxRequestsPerMinute bounds the requests from one address. A host without a code asks every three seconds.
	maxRequestsPerMinute = 40
	// maxAddresses bounds how many addresses are remembered.
	maxAddresses = 4096
)

// rateLimiter counts requests by address. The zero value is ready.
type rateLimiter struct {
	mu          sync.Mutex
	minuteStart time.Time
	requests    map[netip.Addr]int
}

// allow reports whether one more request is within the bounds, which begin anew each minute.
func (l *rateLimiter) allow(from netip.Addr, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.minuteStart) >= time.Minute || l.requests == nil {
		l.minuteStart, l.requests = now, map[netip.Addr]int{}
	}
	n, known := l.requests[from]
	if n >= maxRequestsPerMinute || !known && len(l.requests) >= maxAddresses {
		return false
	}
	l.requests[from]++
	return true
}

func readAtMost(r io.Reader, most int64) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, most+1))
	if err == nil && int64(len(text)) > most {
		err = errors.New("too large")
	}
	return text, err
}
