package agent

import (
	"fmt"
	"net/url"
	"slices"

	"suffrage/fitness"
)

// A fleet is upgraded host by host, so agents and controllers of different versions talk to
// each other. A controller that ignores unknown values says so in its request. The first
// release does not say so, and rejects a whole report for one unknown signal. So such a
// controller gets only the signals of that release.
const unknownKey, ignored = "unknown", "ignored"

// A controller asks for the record. Older ones cannot use it, and in a large fleet it would take a
// report over their limit of 8 MiB.
const recordKey, withRecord = "record", "1"

// peerKey names a peer whose series the controller needs. Without it, it needs all.
const peerKey = "peer"

// dropOtherPeers leaves out the series of all peers but these.
func dropOtherPeers(r *fitness.Report, peers []string) {
	r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool { return s.Peer != "" && !slices.Contains(peers, s.Peer) })
}

// dropRecord leaves out the summaries and the absences.
func dropRecord(r *fitness.Report) {
	r.Absences = nil
	for i := range r.Series {
		r.Series[i].Summaries = nil
	}
}

// dropNewerSignals leaves out what controllers of the first release reject.
func dropNewerSignals(r *fitness.Report) {
	first := append([]fitness.Signal{fitness.RTT, fitness.Clock}, fitness.HostSignals[:]...)
	r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool { return !slices.Contains(first, s.Signal) })
}

// reportQuery returns the URL query that asks for a report with all signals and the record.
func reportQuery(after uint64) url.Values {
	q := url.Values{unknownKey: {ignored}, recordKey: {withRecord}}
	if after > 0 {
		q.Set("after", fmt.Sprint(after))
	}
	return q
}
