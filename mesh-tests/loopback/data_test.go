package loopback

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// TestSwapOfDamagedVoter: the leader's data are damaged. That is noticed, nothing else
// is moved, and the owner's swap gives the newcomer sound data.
func TestSwapOfDamagedVoter(t *testing.T) {
	if RanBeside(t) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--slow", "h3=0s", "--mode", "active", "--until", "stopped")
	client := f.client()
	// So many writes that a newcomer gets a copy of the leader's database, not the log.
	group, ctx := errgroup.WithContext(t.Context())
	group.SetLimit(50)
	for i := range 12_000 {
		group.Go(func() error {
			_, err := client.Put(ctx, fmt.Sprintf("/values/%d", i%100), "right")
			return err
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	var bad string
	s := f.until("a leader", "h1", func(s view.Status) bool {
		for _, h := range s.Hosts {
			if h.Role == "leader" {
				bad = h.Host
			}
		}
		return bad != "" && s.Controller != nil
	})
	// The last values may not be in the file yet. etcd writes them a little later.
	f.wait(bad+" serves a damaged value", func() bool {
		membertest.Damage(t, f.settings(bad).Member.DataDir, "right", "wrong")
		return f.wrong(bad) > 0
	})
	f.kill("controller", s.Controller.Host, syscall.SIGKILL) // the next one compares at once
	f.until("the damage is noticed", "h1", refuses(membership.DataDiffers, bad))
	if said, code := f.run("h1", "status", "--exit-code"); code != exitFailed || !strings.Contains(said, "DATA DIFFER: ") {
		t.Errorf("status: exit %d\n%s", code, said)
	}
	voters := voting(f.until("a decision", "h1", func(s view.Status) bool { return len(voting(s)) == 3 }))
	good := f.notLeading(voters)
	if said, code := f.run("h1", "swap", good, f.standby(voters), "--yes"); code != exitFailed || !strings.Contains(said, "data-differs") {
		t.Errorf("a swap of %s, whose data are sound: exit %d\n%s", good, code, said)
	}

	in := f.standby(voters)
	if r := f.swapped(bad, in); r.Outcome != membership.Completed || r.Snapshot == nil || r.Snapshot.Host == bad {
		t.Fatalf("%+v", r)
	}
	for _, host := range slices.DeleteFunc(append(voters, in), func(h string) bool { return h == bad }) {
		if n := f.wrong(host); n > 0 {
			t.Errorf("%s serves %d damaged values", host, n)
		}
	}
	f.until("all voters store the same", "h1", func(s view.Status) bool { return !refuses(membership.DataDiffers, bad)(s) })
}

// wrong counts the damaged values that a host's member serves from its own store.
func (f *ownersFleet) wrong(host string) (n int) {
	f.t.Helper()
	s := f.settings(host)
	s.Etcd.Endpoints = []string{s.Member.AdvertiseClient}
	client, err := s.Etcd.Client()
	if err != nil {
		f.t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(f.t.Context(), membertest.Patience)
	defer cancel()
	got, err := client.Get(ctx, "/values/", clientv3.WithPrefix(), clientv3.WithSerializable())
	if err != nil || len(got.Kvs) != 100 {
		f.t.Fatalf("%s serves %+v, %v", host, got, err)
	}
	for _, kv := range got.Kvs {
		if string(kv.Value) != "right" {
			n++
		}
	}
	return n
}
