package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/rules/incident"
	"suffrage/internal/service/incidentlog"
	"suffrage/membership/host"
)

// Decisions read only what reports have. So a report without a trace of the incidents moves the same votes.
func TestIncidentsOutlastTheAgentAndStayOutOfItsReport(t *testing.T) {
	const reason = "the marker of this exit"
	f := newTestFleet(t, "h1", "h2")
	o := f.options("h1")

	var restarts atomic.Int64
	o.Incidents.Units = []incidentlog.Unit{{
		Program:  "K3s",
		Restarts: func(context.Context) (int, bool, error) { return int(restarts.Add(7)), true, nil },
		Explain:  func(context.Context, time.Time) incident.Incident { return incident.Incident{Reason: reason} },
	}}
	h1, client := f.start(o), f.client("h2")
	polltest.Until(t, time.Minute, "the exits are recorded", func() bool { return len(h1.incidents.Record().List) > 0 })

	report := h1.Report(0)
	data, err := json.Marshal(report)
	if err != nil || strings.Contains(string(data), reason) || strings.Contains(string(data), "exit") {
		t.Errorf("the report tells of the exits: %v\n%s", err, data)
	}
	for _, a := range report.Absences {
		if a.Cause == fitness.Restarted {
			t.Errorf("the exits count as an absence: %+v", a)
		}
	}
	if starts := h1.member.starts.Load(); starts > 0 {
		t.Errorf("%d exits count against its stability", starts)
	}

	if err := h1.stop(); err != nil {
		t.Fatal(err)
	}
	if r := client.Incidents(t.Context(), "h1"); r.Error == "" || r.List == nil {
		t.Errorf("a stopped agent has the record %+v", r)
	}

	again := f.options("h1")
	again.Config.Dir = o.Config.Dir
	f.start(again)
	polltest.Until(t, time.Minute, "the next agent has the exits", func() bool {
		list := client.Incidents(t.Context(), "h1").List
		return len(list) > 0 && list[0].Exits != nil && list[0].Exits.Error == reason
	})
}

func TestPeersTellAboutTheirEtcd(t *testing.T) {
	f := newTestFleet(t, "asks", "led", "leaderless", "off", "standby", "stopped")
	withEtcd := func(name string, hasLeader int) {
		etcd := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, "%setcd_server_has_leader %d\n", pageHead, hasLeader)
		}))
		t.Cleanup(etcd.Close)

		o := f.options(name)
		o.Config.MemberMetrics = etcd.URL + "/metrics"
		f.start(o)
	}
	withoutEtcd := func(name, fence string) {
		o := f.options(name)
		o.Etcd.Standing = func() (host.Standing, error) { return host.Standing{Datastore: true, Fence: fence}, nil }
		f.start(o)
	}

	withEtcd("led", 1)
	withEtcd("leaderless", 0)
	withoutEtcd("stopped", "")
	withoutEtcd("standby", "a swap")
	asks := incidentHost{Agent: f.start(f.options("asks")).Agent}

	want := incidentlog.Peers{WithLeader: []string{"led"}, Stopped: []string{"stopped"}, Silent: []string{"off"}}
	polltest.Until(t, time.Minute, "all peers have answered in time", func() bool { return cmp.Equal(asks.AskPeers(t.Context()), want) })
}

const pageHead = `# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 0
etcd_disk_wal_fsync_duration_seconds_count 0
# TYPE etcd_disk_backend_commit_duration_seconds histogram
etcd_disk_backend_commit_duration_seconds_bucket{le="+Inf"} 0
etcd_disk_backend_commit_duration_seconds_count 0
# TYPE etcd_server_has_leader gauge
`
