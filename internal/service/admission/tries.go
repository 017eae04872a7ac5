package admission

import (
	"errors"
	"io"
	"net/netip"
	"sync"
	"time"
)

const (
	// perMinute bounds the requests from one address. A host without a code asks every three seconds.
	perMinute = 40
	// maxAddresses bounds how many addresses are remembered.
	maxAddresses = 4096
)

// tries counts requests by address. The zero value is ready.
type tries struct {
	mu    sync.Mutex
	since time.Time
	of    map[netip.Addr]int
}

// allow reports whether one more request is within the bounds, which begin anew each minute.
func (t *tries) allow(from netip.Addr, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.since) >= time.Minute || t.of == nil {
		t.since, t.of = now, map[netip.Addr]int{}
	}
	n, known := t.of[from]
	if n >= perMinute || !known && len(t.of) >= maxAddresses {
		return false
	}
	t.of[from]++
	return true
}

func readAll(r io.Reader, most int64) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, most+1))
	if err == nil && int64(len(text)) > most {
		err = errors.New("too large")
	}
	return text, err
}
