package control

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"suffrage/membership"
)

func TestMetricsShowTheNewestRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestFleet(period, 3, 2)
		r := start(t, f)
		r.after(2 * window)
		f.do(func() { f.slow["h3"] = time.Now() })
		r.after(whole + 10*period)
		want := `
# HELP suffrage_decision 1 for the kind of the last decision: steady, plan, step or refused; 0 for the others. If it is refused for long, run suffrage status.
# TYPE suffrage_decision gauge
suffrage_decision{kind="plan"} 1
suffrage_decision{kind="refused"} 0
suffrage_decision{kind="steady"} 0
suffrage_decision{kind="step"} 0
# HELP suffrage_leading 1 while this controller leads. Exactly one has to lead. If none does for minutes, run suffrage status and read etcd's log.
# TYPE suffrage_leading gauge
suffrage_leading 1
# HELP suffrage_operation_open 1 while an operation is open.
# TYPE suffrage_operation_open gauge
suffrage_operation_open 0
# HELP suffrage_plan_age_seconds How long the plan has been the same; absent without a plan. out loses its vote, and in gets one. ` +
			`regrade is a host that would become etcd-only or full, and to says which. If it is old in mode active, run suffrage status.
# TYPE suffrage_plan_age_seconds gauge
suffrage_plan_age_seconds{in="h4",out="h3",regrade="",to=""} 27
# HELP suffrage_rtt_limit_seconds The voters' limit for suffrage_rtt_p99_seconds: a tenth of the election timeout.
# TYPE suffrage_rtt_limit_seconds gauge
suffrage_rtt_limit_seconds 0.1
# HELP suffrage_tolerance How many more voters can be lost, as in suffrage status. A slow voter that answers counts. 0: switch nothing off.
# TYPE suffrage_tolerance gauge
suffrage_tolerance 1
# HELP suffrage_voters_fit Voters that answer and are not unfit. If they are fewer than suffrage_voters, run suffrage explain HOST.
# TYPE suffrage_voters_fit gauge
suffrage_voters_fit 2
# HELP suffrage_voter_up 1 if the voter answered a request that needs a quorum. 0: read its etcd's log, and check the path to it.
# TYPE suffrage_voter_up gauge
suffrage_voter_up{host="h1"} 1
suffrage_voter_up{host="h2"} 1
suffrage_voter_up{host="h3"} 1
`
		if err := testutil.GatherAndCompare(r.reg, strings.NewReader(want), "suffrage_decision", "suffrage_leading", "suffrage_operation_open",
			"suffrage_plan_age_seconds", "suffrage_rtt_limit_seconds", "suffrage_tolerance", "suffrage_voter_up", "suffrage_voters_fit"); err != nil {
			t.Error(err)
		}
		if problems, err := testutil.GatherAndLint(r.reg); err != nil || len(problems) > 0 {
			t.Errorf("names or help that Prometheus advises against: %v %v", problems, err)
		}
		// Pairs of two standbys are no metrics.
		if n, err := testutil.GatherAndCount(r.reg, "suffrage_rtt_p99_seconds"); err != nil || n != 3*2+2*3*2 {
			t.Errorf("%d ordered pairs (%v), want those with a voter at one end", n, err)
		}
	})
}

// BenchmarkRound is one normal round over 200 agents. The reports come from memory, with one
// new sample in each series. So it measures only the controller's own work.
func BenchmarkRound(b *testing.B) {
	f := newTestFleet(period, 3, 197)
	f.start = time.Now().Add(-4 * window)
	f.book = testBook{clusterID: "c1", voters: fmt.Sprint(f.voters)} // the members have not changed
	g := f.gatherer()
	g.Agents, g.leads = &obedientFleet{testFleet: f}, true
	round := func() {
		in, err := g.Gather(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		if d := membership.Decide(in); d.Kind != membership.Steady {
			b.Fatal(d.Key())
		}
	}
	round() // the first round gets everything that the agents have
	b.ReportAllocs()
	for b.Loop() {
		f.do(func() { f.start = f.start.Add(-period) })
		for _, t := range g.reports {
			t.instance = f.start.String() // the same agents, one period later
		}
		round()
	}
}
