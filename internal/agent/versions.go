package agent

import (
	"fmt"
	"net/url"
	"slices"

	"suffrage/fitness"
	"suffrage/membership/host"
)

// A fleet is upgraded host by host, so agents and controllers of different versions talk to
// each other. A controller that ignores unknown values says so in its request. The first
// release does not say so, and rejects a whole report for one unknown signal. So such a
// controller gets only the signals of that release.
const unknownKey, ignored = "unknown", "ignored"

// A controller asks for the record. Older ones cannot use it, and in a large fleet it would take a
// report over their limit of 8 MiB.
const recordKey, withRecord = "record", "1"

// dropRecord leaves out the summaries and the absences.
func dropRecord(r *fitness.Report) {
	r.Absences = nil
	for i := range r.Series {
		r.Series[i].Summaries = nil
	}
}

// forFirstRelease leaves out what controllers of the first release reject.
func forFirstRelease(r *fitness.Report) {
	first := append([]fitness.Signal{fitness.RTT, fitness.Clock}, fitness.HostSignals[:]...)
	r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool { return !slices.Contains(first, s.Signal) })
}

// ignoreUnknown drops what only newer agents report. An unknown value counts as one that was
// not measured.
func ignoreUnknown(r *fitness.Report) {
	r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool { return !s.Signal.Known() })
	for _, s := range r.Series {
		for i := range s.Samples {
			if m := &s.Samples[i]; m.State != fitness.Measured && m.State != fitness.Lost {
				m.State = fitness.Failed
			}
		}
	}
	r.Absences = slices.DeleteFunc(r.Absences, func(a fitness.Absence) bool { return a.Cause != fitness.Stalled && a.Cause != fitness.Restarted })
	f := &r.Facts
	switch f.Link.Class {
	case fitness.Wired, fitness.Wifi, fitness.Cellular, fitness.Virtual:
	default:
		f.Link.Class = fitness.UnknownLink
	}
	known := func(kind string) bool { return kind == "direct" || kind == "relayed" }
	f.Paths = slices.DeleteFunc(f.Paths, func(p fitness.Path) bool { return !known(p.Kind) || p.Before != "" && !known(p.Before) })
	if s := f.Server; s != nil && s.Role != host.Voter && s.Role != host.Standby {
		f.Server, f.ServerError = nil, fmt.Sprintf("its role is %.40q, which only a newer version of suffrage knows: upgrade this host", s.Role)
	}
}

// query is the query of a request for a report.
func query(after uint64) string {
	q := url.Values{unknownKey: {ignored}, recordKey: {withRecord}}
	if after > 0 {
		q.Set("after", fmt.Sprint(after))
	}
	return q.Encode()
}
