package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
)

func TestAgentSaysWhetherItsEtcdIsInTheQuorum(t *testing.T) {
	var readStatus, hasLeader atomic.Int32
	etcd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/metrics" {
			w.WriteHeader(int(readStatus.Load()))
			return
		}
		_, _ = fmt.Fprintf(w, "%setcd_server_has_leader %d\n", pageHead, hasLeader.Load())
	}))
	defer etcd.Close()
	readStatus.Store(http.StatusOK)
	f := newTestFleet(t, "h1")
	o := f.options("h1")
	o.Config.MemberMetrics = etcd.URL + "/metrics"
	a := f.start(o)

	for _, trouble := range []struct {
		name                  string
		readStatus, hasLeader int32
	}{
		{"its reads fail", http.StatusServiceUnavailable, 1},
		{"it has no leader", http.StatusOK, 0},
		{"it has no such check", http.StatusNotFound, 1},
	} {
		readStatus.Store(http.StatusOK)
		hasLeader.Store(1)
		polltest.Until(t, time.Minute, "it is in the quorum", func() bool { return a.Report(0).Facts.InQuorum })
		readStatus.Store(trouble.readStatus)
		hasLeader.Store(trouble.hasLeader)
		polltest.Until(t, time.Minute, "it is not, because "+trouble.name, func() bool { return !a.Report(0).Facts.InQuorum })
	}
}
