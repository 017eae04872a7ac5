package agent

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"suffrage/fitness"
	"suffrage/internal/service/agent/reportcheck"
)

// A fleet is upgraded host by host, so agents and controllers of different versions talk to
// each other. A controller that ignores unknown values says so in its request. The first
// release does not say so, and rejects a whole report for one unknown signal. So such a
// controller gets only the signals of that release.
const unknownKey, ignored = "unknown", "ignored"

// A controller asks for the record. Older ones cannot use it, and in a large fleet it would take a
// report over their limit of 8 MiB.
const recordKey, withRecord = "record", "1"

// A controller says that it takes a zone in any language. Older ones reject a whole report unless its zone is ASCII.
const zoneKey, anyLanguage = "zone", "unicode"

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

// asciiZone returns a name that older controllers accept, such as "k?che-1a2b3c4d" for "Küche". Its checksum keeps
// different zones apart. Letter case and spaces do not count, as in membership.View.MergeZones.
func asciiZone(zone string) string {
	if reportcheck.IsPrintable(zone, reportcheck.MaxZone) {
		return zone
	}

	folded := strings.ToLower(strings.Join(strings.Fields(zone), " "))
	readable := strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return '?'
		}
		return r
	}, folded)
	return fmt.Sprintf("%.40s-%.4x", readable, sha256.Sum256([]byte(folded)))
}

// reportQuery returns the URL query that asks for a whole report, with all that older controllers cannot read.
func reportQuery(after uint64) url.Values {
	q := url.Values{unknownKey: {ignored}, recordKey: {withRecord}, zoneKey: {anyLanguage}}
	if after > 0 {
		q.Set("after", fmt.Sprint(after))
	}
	return q
}
