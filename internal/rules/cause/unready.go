package cause

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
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
	// HasKeys is false for a member that has never stored anything.
	HasKeys bool `json:"has_keys,omitempty"`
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

// contactWords are in the order in which a finding lists them. Both formats get the peers, and the remedy also the voter.
var contactWords = []struct {
	contact          Contact
	evidence, remedy string
}{
	{OutOfReach, "No answer comes from %s.", "Bring %s back, or repair the network from %s to %[1]s."},
	{Refuses, "Nothing listens at %s, or a firewall rejects it.", "Start K3s on %s, or open the peer port there for %s."},
	{
		Rejects, "TLS fails with %s, so the cluster may work without this server.",
		"Compare the clocks and etcd's CA certificates on %s with those on %s. " +
			"If %[2]s was reinstalled, it has to join with K3s's settings server and token.",
	},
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
	var steps []string
	for _, words := range contactWords {
		var names, peers []string
		for _, p := range missing {
			if p.Contact == words.contact {
				names, peers = append(names, p.Name), append(peers, fmt.Sprintf("%s (%s)", p.Name, p.Address))
			}
		}
		if peers != nil {
			evidence = append(evidence, fmt.Sprintf(words.evidence, text.JoinNames(peers)))
			steps = append(steps, fmt.Sprintf(words.remedy, text.JoinNames(names), v.Name))
		}
	}

	if steps == nil {
		steps = []string{fmt.Sprintf("Bring its peers back, or repair the network between them and %s.", v.Name)}
	}
	if !u.isRejected() {
		steps = append(steps, v.Name+" then goes on by itself, so leave it running.")
	}

	f := newFinding(v.Name, NoQuorum, u.For, evidence...)
	return f.withRemedy(advice.Textf("%s %s", joinSentences(steps...),
		advice.LosesData.Stepf("Reset the cluster only if they are gone for good, because that can lose the last writes.")))
}

// isRejected reports whether TLS fails with a peer. That peer runs, and may have a quorum without this voter.
func (u *Unready) isRejected() bool {
	return slices.ContainsFunc(u.Peers, func(p Peer) bool { return p.Contact == Rejects })
}

// mayBeLastSurvivor reports whether the evidence allows that a majority is gone, and that this voter has the data.
func (u *Unready) mayBeLastSurvivor() bool {
	if u == nil || !u.HasKeys || u.isRejected() {
		return false
	}
	gone := slices.DeleteFunc(slices.Clone(u.Peers), func(p Peer) bool { return p.Contact != OutOfReach })
	return len(gone) > 0 && 2*len(gone) >= u.Voters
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
