package admission

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"suffrage/internal/base/identity"
)

// countedAgents is a client that counts as open until it is closed. h4 answers only while awake is set.
type countedAgents struct {
	Agents
	open  *atomic.Int32
	awake *atomic.Bool
}

func (c countedAgents) Close() { c.open.Add(-1) }

func (c countedAgents) List(ctx context.Context, host string, after uint64) ([]byte, error) {
	if host == "h4" && !c.awake.Load() {
		return nil, errors.New("no answer")
	}
	return c.Agents.List(ctx, host, after)
}

// A replacement may wait all night for a host. Agents refuse a host that has too many connections.
func TestWaitingReplacementKeepsOneClientForEachKey(t *testing.T) {
	f := newFleet(t)
	var open atomic.Int32
	var awake atomic.Bool
	o := f.options(f.dir)
	o.Agents = func(*identity.Key, func() *identity.Roster) Agents {
		open.Add(1)
		return countedAgents{f.agents, &open, &awake}
	}
	s, err := New(o)
	f.must(err)
	s.probePort = f.probePort
	for range 10 {
		r, err := s.handleReplace(t.Context(), OwnerRequest{})
		if f.must(err); !r.(Replacement).Blocked() {
			t.Fatalf("it does not wait for h4: %+v", r)
		}
		s.continueReplacement(t.Context())
	}
	if n := open.Load(); n != 2 {
		t.Errorf("%d clients are open while it waits, want one for the old CA and one for the new", n)
	}
	awake.Store(true)
	r, err := s.handleReplace(t.Context(), OwnerRequest{Continue: true})
	if f.must(err); !r.(Replacement).Done || open.Load() != 1 {
		t.Errorf("%+v, and %d clients are open, want 1", r, open.Load())
	}
}
