package etcd

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
)

// stored is a cluster that stores fifty values.
type stored struct {
	*rig
	kv *clientv3.Client
	*Comparer
}

func newStored(t *testing.T) *stored {
	r := newRig(t, 3)
	s := &stored{rig: r, kv: r.client(), Comparer: NewComparer(r.Changer.cfg)}
	for i := range 50 {
		s.put(s.kv, fmt.Sprintf("/values/%d", i), "right")
	}
	return s
}

// view is one look at a cluster that is well, with what the last comparison gave.
func (s *stored) view() (v membership.View) {
	s.t.Helper()
	s.until("all well", func(ob Observation) bool {
		v = membership.View{}
		ob.Fill(&v)
		for _, m := range v.Members {
			if !m.Responding {
				return false
			}
		}
		return v.Leader() != ""
	})
	v.Data = s.last
	return v
}

// damage alters the values of one member while it is down.
func (s *stored) damage(host string) {
	s.t.Helper()
	m := s.member(host)
	m.Signal(syscall.SIGTERM)
	if log, err := m.Wait(); err != nil {
		s.t.Fatalf("%v\n%s", err, log)
	}
	membertest.Damage(s.t, m.Config.DataDir, "right", "wrong")
	m.Start(false, false)
	m.WaitServing()
}

// anew reports whether a look compares what the voters store once more.
func (s *stored) anew() bool {
	before := s.last
	now := s.Compare(s.ctx, s.view(), nil)
	return len(now.Hashes) > 0 && (before == nil || !now.At.Equal(before.At))
}

// compared waits for a comparison; before each attempt something may happen.
func (s *stored) compared(before func()) *membership.Data {
	s.t.Helper()
	s.eventually("compared", func() error {
		before()
		s.lastAttempt = time.Time{}
		if !s.anew() {
			return fmt.Errorf("nothing to compare")
		}
		return nil
	})
	return s.last
}

// refused are the hosts that the guards name, and the texts.
func refused(v membership.View) (hosts []string, text string) {
	for _, r := range membership.Guards(membership.Inputs{Now: v.At, View: v, Policy: membership.Policy{Target: 3, Maximum: 5}}) {
		if r.Code == membership.DataDiffers {
			hosts = append(hosts, r.Subject)
		}
		text += r.String() + "\n"
	}
	return hosts, text
}

// etcd serves damaged values and raises no alarm: the comparison finds them.
func TestDamagedDataIsFound(t *testing.T) {
	t.Parallel()
	s := newStored(t)
	s.compared(func() {})
	if hosts, text := refused(s.view()); len(hosts) > 0 {
		t.Fatalf("nothing is damaged, and yet:\n%s", text)
	}
	if s.anew() {
		t.Errorf("compared again at once: %+v", s.last)
	}

	bad := s.follower().Host
	s.damage(bad)
	v := s.view()
	if len(v.Alarms) > 0 {
		t.Errorf("etcd noticed it by itself: %v", v.Alarms)
	}
	s.compared(func() {}) // it was away, so a new one is due
	if hosts, text := refused(s.view()); len(hosts) != 1 || hosts[0] != bad {
		t.Errorf("%s is damaged; named are %v:\n%s", bad, hosts, text)
	}
	if hashed(t, s.Members[0]) == "0" {
		t.Error("etcd's count of hashes does not count these")
	}
}

// Of a big database etcd's own hashes of compactions are compared, and none is made
// for it, since etcd serves no write while it hashes.
func TestBigDatabaseIsNeverHashed(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	s := newStored(t)
	s.maxHashedSize = 0
	compact := func() {
		t.Helper()
		p, err := s.kv.Put(s.ctx, "/more", "x")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.kv.Compact(s.ctx, p.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
			t.Fatal(err)
		}
	}
	nothing := func(when string) {
		t.Helper()
		if s.anew() {
			t.Errorf("%s: compared: %+v", when, s.last)
		}
	}
	nothing("never compacted")
	compact()
	nothing("one compaction")
	nothing("still one compaction")
	if d := s.compared(compact); len(d.Hashes) != 3 {
		t.Errorf("%+v", d)
	}
	if hosts, text := refused(s.view()); len(hosts) > 0 {
		t.Fatalf("nothing is damaged, and yet:\n%s", text)
	}

	bad := s.follower().Host
	s.damage(bad)
	compact()
	nothing("a restarted member has no hash of the compaction before")
	s.compared(compact)
	if hosts, text := refused(s.view()); len(hosts) != 1 || hosts[0] != bad {
		t.Errorf("%s is damaged; named are %v:\n%s", bad, hosts, text)
	}
	for _, m := range s.Members {
		if n := hashed(t, m); n != "0" {
			t.Errorf("%s hashed its database %s times", m.Name, n)
		}
	}
}

// hashed is how often a member hashed its whole database, by its own count.
func hashed(t *testing.T, m *membertest.Member) string {
	t.Helper()
	r, err := http.Get(m.Config.Metrics + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	page, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	_, after, found := strings.Cut(string(page), "\netcd_mvcc_hash_rev_duration_seconds_count ")
	if !found {
		t.Fatal("etcd does not count hashes")
	}
	n, _, _ := strings.Cut(after, "\n")
	return n
}
