package control

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/rules/event"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// Metrics are those of the controller. docs/reference/metrics.md says what to do when one
// moves. The gauges are made from the newest round when they are read. So nobody sees half a
// round, and a host that left has no old figures.
type Metrics struct {
	changes, recordFailures prometheus.Counter
	lastingChanges          prometheus.Counter
	refused, markChanges    *prometheus.CounterVec
	roundSeconds            prometheus.Histogram
	loop                    *Loop
}

var (
	verdictDesc    = newDesc("verdict", "1 for the verdict on the host: fit, marginal, unfit or unknown; 0 for the others. Run suffrage explain HOST.", "host", "verdict")
	agentDesc      = newDesc("agent_up", "1 if the host's agent answered in the last round. 0: check its log, its key and the path.", "host")
	decisionDesc   = newDesc("decision", "1 for the kind of the last decision: steady, plan, step or refused; 0 for the others. If it is refused for long, run suffrage status.", "kind")
	refusalAgeDesc = newDesc("refusal_age_seconds", "How long a refusal has held. If it is hours, it waits for you: run suffrage plan.", "code", "subject")
	votersDesc     = newDesc("voters", "Voters in the member list.")
	fitDesc        = newDesc("voters_fit", "Voters that answer and are not unfit. If they are fewer than suffrage_voters, run suffrage explain HOST.")
	toleranceDesc  = newDesc("tolerance", "How many more voters can be lost, as in suffrage status. "+
		"A slow voter that answers counts. 0: switch nothing off.")
	downtimeDesc = newDesc("downtime_until_timestamp_seconds", "When the host in maintenance should be back, Unix time; absent if none is. "+
		"Until then no alert is raised about it.", "host")
	lastRoundDesc = newDesc("last_round_timestamp_seconds", "When the last round ended, Unix time. "+
		"If it is old while the controller leads, restart the controller.")
	leadingDesc = newDesc("leading", "1 while this controller leads. Exactly one has to lead. "+
		"If none does for minutes, run suffrage status and read etcd's log.")
	blockedDesc = newDesc("election_blocked", "1 while this controller cannot be elected. "+
		"The reason is an alarm of etcd, NOSPACE or CORRUPT, or other: its log and /readyz say more.", "reason")
)

// newDesc describes a metric whose name gets the prefix suffrage_.
func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("suffrage_"+name, help, labels, nil)
}

// NewMetrics registers the metrics of a loop and ties the two together.
func NewMetrics(r prometheus.Registerer, l *Loop) *Metrics {
	m := &Metrics{
		changes:        prometheus.NewCounter(prometheus.CounterOpts{Name: "suffrage_decision_changes_total", Help: "New decisions. If there are many in an hour, a figure is close to its limit: suffrage replay shows it."}),
		lastingChanges: prometheus.NewCounter(prometheus.CounterOpts{Name: "suffrage_lasting_changes_total", Help: "New decisions, without short waits for measurements and without the steps of operations. If there are many in an hour, read the controller's log."}),
		recordFailures: prometheus.NewCounter(prometheus.CounterOpts{Name: "suffrage_record_failures_total", Help: "Decisions and moments that could not be written. Check the disk under controller.records."}),
		refused:        prometheus.NewCounterVec(prometheus.CounterOpts{Name: "suffrage_refusals_total", Help: "Refusals that began. docs/reference/refusals.md says what lifts each."}, []string{"code"}),
		roundSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "suffrage_round_seconds", Help: "How long a round took. Near controller.host_timeout an agent does not answer.",
			Buckets: prometheus.ExponentialBuckets(0.005, 2, 12)}),
		loop: l,
	}
	m.markChanges = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "suffrage_mark_changes_total",
		Help: "Marks that were set or removed, by command or by annotation. suffrage history says who did it."}, []string{"source"})
	for _, source := range []event.MarkSource{event.Command, event.Annotation} {
		m.markChanges.WithLabelValues(string(source)) // increase() would miss the first change of a new series
	}
	r.MustRegister(m.changes, m.lastingChanges, m.recordFailures, m.refused, m.markChanges, m.roundSeconds, m)
	l.Metrics = m
	return m
}

// Describe gives the descriptions of the gauges.
func (m *Metrics) Describe(ch chan<- *prometheus.Desc) {
	all := append(operationDescs(), verdictDesc, agentDesc, decisionDesc,
		refusalAgeDesc, votersDesc, fitDesc, toleranceDesc, downtimeDesc, lastRoundDesc, leadingDesc, blockedDesc)
	for _, d := range slices.Concat(all, fitnessDescs(), placementDescs(), readDescs()) {
		ch <- d
	}
}

// Collect makes the gauges from the newest round. A controller that does not lead reports only
// that, because its last findings are out of date.
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(leadingDesc, oneIf(m.loop.leads.Load()))
	if b := m.loop.Blocked.Load(); b != nil {
		gauge(blockedDesc, 1, b.Alarm)
	}
	s := m.loop.Last()
	if s == nil {
		return
	}
	in, d := s.Inputs, s.Decision
	collectReadings(gauge, in)
	collectMarks(gauge, in, d)
	for _, h := range in.View.Hosts {
		gauge(agentDesc, oneIf(h.Reachable), h.Name)
	}
	for _, v := range d.Verdicts {
		for _, st := range []fitness.Status{fitness.Fit, fitness.Marginal, fitness.Unfit, fitness.StatusUnknown} {
			gauge(verdictDesc, oneIf(v.Status == st), v.Host, st.String())
		}
	}
	for _, k := range []membership.Kind{membership.Steady, membership.Planned, membership.StepNext, membership.Refused} {
		gauge(decisionDesc, oneIf(d.Kind == k), string(k))
	}
	// Two members on one host may give the same refusal twice. The same series twice would make
	// the whole page invalid, so only the older one is there.
	ages := map[[2]string]float64{}
	for _, r := range d.Refusals {
		k := [2]string{string(r.Code), r.Subject}
		ages[k] = max(ages[k], in.Now.Sub(r.Since).Seconds())
	}
	for k, age := range ages {
		gauge(refusalAgeDesc, age, k[0], k[1])
	}
	collectMembers(gauge, in.View)
	collectOperation(gauge, in, d)
	collectPlacement(gauge, in, d)
	collectReads(gauge, d)
	collectLastingUnfitness(gauge, in, d)
	collectRollout(gauge, m.loop.Rollout.Load())
	gauge(votersDesc, float64(d.Voters))
	gauge(fitDesc, float64(d.FitVoters))
	gauge(toleranceDesc, float64(quorum.ServiceOf(in).CanLose))
	for _, down := range in.Downtimes() {
		gauge(downtimeDesc, unixSeconds(down.Until), down.Host)
	}
	gauge(lastRoundDesc, unixSeconds(in.Now.Add(s.Took)))
}

// countRound records the duration of a round, and counts the refusals that began in it.
func (m *Metrics) countRound(d membership.Decision, took time.Duration) {
	m.roundSeconds.Observe(took.Seconds())
	for _, r := range d.Refusals {
		if r.Since.Equal(d.At) {
			m.refused.WithLabelValues(string(r.Code)).Inc()
		}
	}
}

// oneIf converts a condition to the value of a gauge.
func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
