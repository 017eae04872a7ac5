package control

import (
	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

var (
	readDesc = newDesc("quorum_read_seconds", "Measured time of a linearizable read through the voter: the mean of 200 periods, "+
		"without the slowest tenth. A write takes at least as long. Absent until then, and during an operation.", "host")
	readLimitDesc = newDesc("quorum_read_limit_seconds",
		"The longest suffrage_quorum_read_seconds that the measurements explain; +Inf while some of them are unknown.", "host")
	readSlowDesc = newDesc("quorum_read_slow",
		"1 if reads through the voter stayed over their limit, so that the predicted times of writes are wrong. Run suffrage status.", "host")
)

func readDescs() []*prometheus.Desc { return []*prometheus.Desc{readDesc, readLimitDesc, readSlowDesc} }

// collectReads emits the real reads through each voter, which check the predicted writes.
func collectReads(gauge gaugeFunc, d membership.Decision) {
	for _, c := range d.Reads {
		gauge(readDesc, float64(c.Read), c.Host)
		gauge(readLimitDesc, float64(c.Limit), c.Host)
		gauge(readSlowDesc, oneIf(c.IsSlow), c.Host)
	}
}

// logSlowReads writes a line for each voter whose reads are slow without a known cause.
func (l *Loop) logSlowReads(in membership.Inputs, d membership.Decision) {
	for _, c := range diagnosis.FindUnexplainedReads(in, d) {
		l.Log.Warn("reads are slow, and no cause was found", "subject", c.Host,
			"read_seconds", secondsOrNil(c.Read), "predicted_write_seconds", secondsOrNil(c.Predicted))
	}
}
