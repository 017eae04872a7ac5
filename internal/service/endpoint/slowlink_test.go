package endpoint

import (
	"net/netip"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership/etcd"
)

// On slow links the check of a voter takes longer than etcd.timeout. The voter still counts as healthy.
func TestLookOnSlowLink(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	laptop := netip.MustParseAddr("192.0.2.1")
	rtt.Record(laptop, rtt.Max)
	defer rtt.Record(laptop, 0)
	e := &Endpoint{o: Options{Etcd: etcd.Config{Timeout: fitness.Duration(100 * time.Millisecond)}}}
	v, err := e.prepareConnection(c.Endpoints()[0])
	if err != nil {
		t.Fatal(err)
	}
	defer v.retire(0)
	c.Members[0].Signal(syscall.SIGSTOP)
	time.AfterFunc(500*time.Millisecond, func() { c.Members[0].Signal(syscall.SIGCONT) })
	if s := e.checkVoter(t.Context(), v); !s.isHealthy() {
		t.Error(s.err)
	}
}
