package cause

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
)

// electionTime is the longest that K3s's voters wait before an election.
const electionTime Millis = 10_000

// Unready describes an etcd that runs, but serves no client. It begins to serve only once a quorum has accepted it.
type Unready struct {
	// For is how long it was seen so.
	For Millis `json:"for"`
	// IsLoading is true if it does not even serve its metrics yet. IsLeaderless is what those say.
	IsLoading    bool `json:"loading,omitempty"`
	IsLeaderless bool `json:"leaderless,omitempty"`
	// Voters counts those in its member list, and Peers are the other ones. Both are empty if the list is unknown.
	Voters int    `json:"voters,omitempty"`
	Peers  []Peer `json:"peers,omitempty"`
}

// Peer is a voter, as its peer port looks from the measuring host.
type Peer struct {
	Name    string  `json:"name"`
	Address string  `json:"address"`
	Contact Contact `json:"contact"`
}

// Contact is what became of a request to a peer port.
type Contact string

// The results of a request to a peer port.
const (
	Answers    Contact = "answers"
	Refuses    Contact = "refuses"
	Rejects    Contact = "rejects"
	OutOfReach Contact = "out-of-reach"
)

// contactWords are in the order in which a finding lists them.
var contactWords = []struct {
	contact Contact
	format  string
}{
	{OutOfReach, "No answer comes from %s."},
	{Refuses, "Nothing listens at %s, or a firewall rejects it."},
	{Rejects, "TLS fails with %s, so check the certificates and the clocks."},
}

// judgeReadiness finds out what an etcd waits for. A restart would only make it wait again.
func (e Evidence) judgeReadiness(v Voter) *Finding {
	u := v.Unready
	if u == nil {
		return nil
	}

	missing := slices.DeleteFunc(slices.Clone(u.Peers), func(p Peer) bool { return p.Contact == Answers })
	lacksMajority := u.Voters > 0 && 2*(u.Voters-len(missing)) <= u.Voters
	if u.IsLeaderless && lacksMajority {
		return describeLostQuorum(v, missing)
	}

	// Every start has some seconds without a leader.
	keepsStarting := v.Restarts > 0 || (e.serverOf(v) != nil && e.Server.Unit.hasExited())
	switch {
	case keepsStarting:
		return nil
	case u.IsLeaderless && u.Voters == 0:
		return describeLostQuorum(v, nil)
	case u.IsLeaderless && u.Voters > 1 && u.For >= min(electionTime, e.Period/2):
		return newFinding(v.Name, CutOff, u.For, fmt.Sprintf("Its etcd has had no leader for %s, so it serves no client.", u.For),
			"It reaches enough peers, so they may not reach it, or may have removed it.").withLookAt(namesOfPeers(u.Peers)...)
	}
	return e.describeSlowStart(v)
}

func describeLostQuorum(v Voter, missing []Peer) *Finding {
	u := v.Unready
	evidence := []string{
		"Its etcd runs and waits for a leader, so it serves no client.",
		sentenceIf(u.Voters > 0, "It needs %d of %d voters.", u.Voters/2+1, u.Voters),
	}
	for _, words := range contactWords {
		var peers []string
		for _, p := range missing {
			if p.Contact == words.contact {
				peers = append(peers, fmt.Sprintf("%s (%s)", p.Name, p.Address))
			}
		}
		evidence = append(evidence, sentenceIf(peers != nil, words.format, JoinNames(peers)))
	}

	peers := "its peers"
	if len(missing) > 0 {
		peers = JoinNames(namesOfPeers(missing))
	}
	return newFinding(v.Name, NoQuorum, u.For, evidence...).
		withRemedy(advice.Textf("Bring %s back, or repair the network between them and %s. It then goes on by itself, so leave it running. %s",
			peers, v.Name, advice.LosesData.Stepf("Reset the cluster only if they are gone for good.")))
}

func (e Evidence) describeSlowStart(v Voter) *Finding {
	// A slow disk or a shortage explains it, and has its own finding.
	if e.judgeDisk(v) != nil || e.judgeLoad(v) != nil {
		return nil
	}

	reason := "It may be catching up with its peers."
	switch {
	case v.Unready.IsLoading:
		reason = "It may be loading or defragmenting a large database."
	case v.Unready.IsLeaderless:
		reason = "It has not elected a leader yet."
	}

	f := newOwnFinding(v.Name, Unknown, v.Name+"'s etcd is still starting.", v.Unready.For,
		fmt.Sprintf("It has served no client for at least %s.", v.Unready.For), reason, e.serverOf(v).quoteLog())
	if e.Unit == "" {
		return f.withRemedy(advice.From("A restart would begin that again. Wait, and read its log."))
	}
	return f.withRemedy(e.adviseOnLog(v.Name, "A restart would begin that again. To follow it, run"))
}

func namesOfPeers(peers []Peer) (names []string) {
	for _, p := range peers {
		names = append(names, p.Name)
	}
	return names
}
