package control

import (
	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/membership"
)

var (
	rttDesc = newDesc("rtt_p99_seconds", "p99 round trip between a voter and another host; +Inf if pings are lost. "+
		"Above suffrage_rtt_limit_seconds a voter is unfit: check the path and both hosts.", "host", "peer")
	rttLimitDesc = newDesc("rtt_limit_seconds", "The voters' limit for suffrage_rtt_p99_seconds: a tenth of the election timeout.")
	coverageDesc = newDesc("window_samples", "Samples in the window of a signal, 0 to 100. "+
		"Below 100 the host is unknown, unless the signal only warns: check its agent's probes.", "host", "signal")
	markDesc = newDesc("host_mark", "1 for each mark that the host has, by annotation or command: eligible, ineligible, pinned or witness; "+
		"0 for the others. mistaken is 1 while a mistake on its Node holds its role. Absent while the marks cannot be read.", "host", "mark")

	// signalDescs has the signals that a host has by itself.
	signalDescs = newSignalGauges()
)

// signalGauges are the figure by which a host is judged, and its limit in the same unit.
type signalGauges struct{ figure, limit *prometheus.Desc }

func newSignalGauges() map[fitness.Signal]signalGauges {
	all := map[fitness.Signal]signalGauges{}
	for _, s := range fitness.Signals() {
		if !s.Pair {
			all[s.Signal] = signalGauges{
				figure: newDesc(s.Metric, s.Help+" Absent until the window is full.", "host"),
				limit:  newDesc(s.LimitMetric, "The voters' limit for suffrage_"+s.Metric+".", "host"),
			}
		}
	}
	return all
}

func fitnessDescs() []*prometheus.Desc {
	all := []*prometheus.Desc{rttDesc, rttLimitDesc, coverageDesc, markDesc}
	for _, g := range signalDescs {
		all = append(all, g.figure, g.limit)
	}
	return all
}

// collectReadings gives the figures by which the hosts are judged, and their limits.
func collectReadings(gauge gaugeFunc, in membership.Inputs) {
	gauge(rttLimitDesc, float64(in.Policy.Limits.For(fitness.RTT, 0).Voter))
	for _, r := range in.VoterReadings() {
		isFull := r.Count == fitness.WindowSize
		if r.Signal == fitness.RTT && isFull {
			gauge(rttDesc, float64(r.Figure), r.Host, r.Peer)
		}
		g, isOwn := signalDescs[r.Signal]
		if !isOwn {
			continue
		}
		gauge(coverageDesc, float64(r.Count), r.Host, string(r.Signal))
		gauge(g.limit, float64(r.Limit.Voter), r.Host)
		if isFull {
			gauge(g.figure, float64(r.Figure), r.Host)
		}
	}
}

func collectMarks(gauge gaugeFunc, in membership.Inputs, d membership.Decision) {
	if d.Mode == membership.UnknownMode { // the marks are stored with the mode
		return
	}
	for _, h := range in.View.Hosts {
		m := h.Mark
		gauge(markDesc, oneIf(m.IsEligible()), h.Name, "eligible")
		gauge(markDesc, oneIf(m.Eligible != nil && !m.IsEligible()), h.Name, "ineligible")
		gauge(markDesc, oneIf(m.IsPinned()), h.Name, "pinned")
		gauge(markDesc, oneIf(m.IsWitness()), h.Name, "witness")
		gauge(markDesc, oneIf(h.Node != nil && h.Node.MarkMistake != nil), h.Name, "mistaken")
	}
}
