package agent

import (
	"fmt"
	"net/url"
	"slices"

	"suffrage/fitness"
)

// peerKey names a peer whose series the controller needs. Without it, it needs all.
const peerKey = "peer"

// dropOtherPeers leaves out the series of all peers but these.
func dropOtherPeers(r *fitness.Report, peers []string) {
	r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool { return s.Peer != "" && !slices.Contains(peers, s.Peer) })
}

// reportQuery returns the URL query that asks for a whole report. Without its first three keys, an agent of 0.2.0 leaves out
// the record and some signals, and renames zones.
func reportQuery(after uint64) url.Values {
	q := url.Values{"unknown": {"ignored"}, "record": {"1"}, "zone": {"unicode"}}
	if after > 0 {
		q.Set("after", fmt.Sprint(after))
	}
	return q
}
