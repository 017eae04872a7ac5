package cause

import (
	"suffrage/fitness"
	"suffrage/internal/rules/incident"
)

// Evidence is what was measured during one period. A zero value means "not measured", and never leads to a finding. observe fills
// it with single samples, and an installed fleet with its agents' summaries. Neither derives one from the other.
type Evidence struct {
	// Period is how long the measurement took.
	Period Millis  `json:"period"`
	Voters []Voter `json:"voters"`
	Links  []Link  `json:"links,omitempty"`
	// Elections is by how much the Raft term grew. Leaders are the voters that led, in their order.
	Elections int      `json:"elections,omitempty"`
	Leaders   []string `json:"leaders,omitempty"`
	// OwnPauses are the times for which the measuring process itself did not run.
	OwnPauses Times `json:"own_pauses,omitempty"`
	// Unit is the systemd unit that runs etcd. With it, remedies have commands.
	Unit string `json:"unit,omitempty"`
	// Server is nil unless K3s's server is on the measuring host.
	Server *Server `json:"server,omitempty"`
	// Past is what this host's journal tells of the time before. It is nil if nothing has looked there.
	Past *incident.Past `json:"past,omitempty"`
	// FsyncLimit and CommitLimit are for a p99, and LinkLimit is for a median. 0 means the default.
	FsyncLimit  Millis `json:"fsync_limit,omitempty"`
	CommitLimit Millis `json:"commit_limit,omitempty"`
	LinkLimit   Millis `json:"link_limit,omitempty"`
}

// Voter is the evidence about one voter.
type Voter struct {
	Name string `json:"name"`
	// InDocker is true if K3s shares a container with its pods.
	InDocker bool `json:"in_docker,omitempty"`
	// Silent is true if its etcd gave no answer at all at the end of the period.
	Silent bool `json:"silent,omitempty"`
	// AddedAt is the peer address of a member that was added, and has never started. Its name is its ID.
	AddedAt string `json:"added_at,omitempty"`
	// Refused is for how long its kernel refused connections to etcd. Unreachable is for how long not even its kernel answered.
	Refused     Millis `json:"refused,omitempty"`
	Unreachable Millis `json:"unreachable,omitempty"`
	// Restarts counts the starts of its process during the period.
	Restarts int `json:"restarts,omitempty"`
	// Leaderless is for how long it answered without a leader, although a majority of the voters ran and no election explains it.
	Leaderless Millis `json:"leaderless,omitempty"`
	// Unready is nil unless its process ran, and served no client yet.
	Unready *Unready `json:"unready,omitempty"`
	// Stuck is for how long its log did not grow while another voter was ahead.
	Stuck Millis `json:"stuck,omitempty"`

	// Pings are the times of requests that etcd answers from memory.
	Pings Times `json:"pings,omitempty"`
	// Pauses are the times for which its kernel had such a request, and etcd did not answer.
	Pauses Times `json:"pauses,omitempty"`
	// Reads need only its own database. QuorumReads also need the leader and a majority.
	Reads       Times `json:"reads,omitempty"`
	QuorumReads Times `json:"quorum_reads,omitempty"`
	// FailedReads counts the quorum reads that ended with an error.
	FailedReads int `json:"failed_reads,omitempty"`

	// Fsyncs and Commits were timed on its host. A histogram's bucket counts with its lower edge.
	Fsyncs  Times `json:"fsyncs,omitempty"`
	Commits Times `json:"commits,omitempty"`
	// Requests is nil if its etcd's metrics were not read.
	Requests *Requests `json:"requests,omitempty"`
	// Earlier is nil if its etcd's metrics were not read.
	Earlier *Earlier `json:"earlier,omitempty"`
	// Load is nil unless something measured on its host.
	Load *Load `json:"load,omitempty"`
	// Summary is nil unless an agent has measured. Pauses then has only the longest pause, and Fsyncs and Commits only the stalls.
	Summary *Summary `json:"summary,omitempty"`
}

// Summary is what an agent reports instead of its samples.
type Summary struct {
	// Paused is the share of the time in which etcd stood still.
	Paused float64 `json:"paused,omitempty"`
	// Fsyncs and Commits are nil unless the agent's window of them is over the limit. So no finding contradicts a verdict.
	Fsyncs  *Window `json:"fsyncs,omitempty"`
	Commits *Window `json:"commits,omitempty"`
}

// Window sums up the writes of an agent's probe.
type Window struct {
	Median Millis `json:"median"`
	P99    Millis `json:"p99"`
	// IsFromEtcd is true if etcd's own histogram has overruled the probe. P99 is then etcd's, and Median says nothing.
	IsFromEtcd bool `json:"from_etcd,omitempty"`
}

// Load is what a host's kernel has counted, as agents report it.
type Load = fitness.Load

// Link is what the kernel of one host knows about its packets to a voter.
type Link struct {
	// From is empty if the measuring host is no voter. Such a link can explain slow answers, but is no finding.
	From string `json:"from"`
	To   string `json:"to"`
	// RoundTrips are the kernel's own, which a busy process does not lengthen.
	RoundTrips Times `json:"round_trips,omitempty"`
	// MedianTrip is what an agent reports instead.
	MedianTrip Millis `json:"median_trip,omitempty"`
	// Delays are the times by which acknowledgements came later than that.
	Delays Times `json:"delays,omitempty"`
	// Sent counts packets, and Lost those that had to be sent again.
	Sent int `json:"sent,omitempty"`
	Lost int `json:"lost,omitempty"`
	// LargeSent counts requests in full-sized packets, and LargeLost those that were lost since the last one arrived.
	LargeSent int `json:"large_sent,omitempty"`
	LargeLost int `json:"large_lost,omitempty"`
	// HandshakesHang is true if connections open, but do not carry the large packets with which TLS begins.
	HandshakesHang bool `json:"handshakes_hang,omitempty"`
}

// shareOf returns a time's share of the period.
func (e Evidence) shareOf(t Millis) float64 {
	if e.Period <= 0 {
		return 0
	}
	return min(float64(t)/float64(e.Period), 1)
}

func (e Evidence) voter(name string) Voter {
	for _, v := range e.Voters {
		if v.Name == name {
			return v
		}
	}
	return Voter{}
}

// namesOf returns the names of the voters that match.
func (e Evidence) namesOf(matches func(Voter) bool) (names []string) {
	for _, v := range e.Voters {
		if matches(v) {
			names = append(names, v.Name)
		}
	}
	return names
}

// hasExited reports whether its process has ended during the period, or before it.
func (v Voter) hasExited() bool { return v.Restarts > 0 || v.Refused > 0 }

// lookAt returns the voter's name if nothing has measured on its host.
func (v Voter) lookAt() []string {
	if v.Load != nil {
		return nil
	}
	return []string{v.Name}
}
