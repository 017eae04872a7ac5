package admission

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// slowCluster answers no request for a token until all that it expects are under way.
type slowCluster struct {
	fakeKubernetes
	missing atomic.Int32
	all     chan struct{}
}

func (c *slowCluster) Issue(ctx context.Context, _, _ string, _ bool, _ time.Duration) ([]byte, error) {
	if c.missing.Add(-1) == 0 {
		close(c.all)
	}
	select {
	case <-c.all:
		return []byte("token"), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// A token takes many round trips, so hosts that join at the same time get theirs side by side.
func TestSimultaneousJoins(t *testing.T) {
	const hosts = 4
	r := newRig(t)
	kube := &slowCluster{fakeKubernetes: fakeKubernetes{name: "ours"}, all: make(chan struct{})}
	kube.missing.Store(hosts)
	r.kubernetes = kube
	r.run(t)
	codes := make([]Code, hosts)
	for i := range codes {
		var invited Invited
		err := r.command(t, "invite", OwnerRequest{}, &invited)
		if err == nil {
			codes[i], err = ParseCode(invited.Code)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	var joining sync.WaitGroup
	for i, code := range codes {
		n := r.newcomer(byte(i + 2))
		n.K3s = "ours"
		joining.Go(func() {
			if _, err := n.Join(t.Context(), code); err != nil {
				t.Errorf("%s: %v", n.Host.Name, err)
			}
		})
	}
	joining.Wait()
	if got := len(r.List().Hosts); got != 1+hosts {
		t.Errorf("the list has %d hosts, want %d", got, 1+hosts)
	}
}
