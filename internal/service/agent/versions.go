package agent

import (
	"slices"

	"suffrage/fitness"
)

// peerKey names a peer whose series the controller needs. Without it, it needs all.
const peerKey = "peer"

// dropOtherPeers leaves out the series of all peers but these.
func dropOtherPeers(r *fitness.Report, peers []string) {
	r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool { return s.Peer != "" && !slices.Contains(peers, s.Peer) })
}
