package observe

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
	"suffrage/probes"
)

// gatherEvidence puts what was measured into the form that cause.Find reads.
func gatherEvidence(r Report, run measurement) cause.Evidence {
	e := cause.Evidence{Period: cause.MillisOf(r.For.Std()), Elections: int(r.LeaderChanges), OwnPauses: run.ownPauses, Unit: run.unit}
	e.Past = run.past
	voters, from := votersOf(r), ""
	var histories []raftHistory
	for _, v := range voters {
		histories = append(histories, run.of(v.ID).raft)
		if v.here {
			from = cmp.Or(from, v.name)
		}
	}
	e.Leaders = listLeaders(voters, histories)
	for _, v := range voters {
		got := run.of(v.ID)
		out := got.pings.voter
		out.Name, out.Load, out.Reads = v.name, got.load, got.trip.times
		out.InDocker = v.here && advice.InDocker()
		out.QuorumReads, out.FailedReads = got.raft.reads, got.raft.failed
		out.Leaderless = cause.MillisOf(got.raft.timeWithoutLeader(histories, r.ElectionTimeout.Std()))
		out.Stuck = cause.MillisOf(got.raft.timeStuck(histories))
		out.Fsyncs, out.Commits = got.page.times(walFsync), got.page.times(backendCommit)
		out.Requests = got.page.requests()
		out.Earlier = got.page.earlier(r.At.Add(-r.For.Std()))
		if got.page.hasRestarted() {
			out.Restarts = max(out.Restarts, 1)
		}
		if v.Role == "unstarted" {
			out.AddedAt = text.Line(strings.Join(v.PeerURLs, ", "))
		}
		if isSilent(v) {
			// A ping does not tell which member answers. Status does.
			if out.Silent = v.URL == "" && (!got.pings.answers || len(got.raft.states) == 0); !out.Silent {
				out.FailedReads = max(out.FailedReads, 1)
			}
		}
		e.Voters = append(e.Voters, out)
		if link := got.pings.link; !v.here && link.IsMeasured() {
			link.From, link.To = from, v.name
			e.Links = append(e.Links, link)
		}
	}
	return e
}

// listLeaders returns the leaders in the order of their terms.
func listLeaders(voters []voter, histories []raftHistory) (names []string) {
	byTerm := map[uint64]uint64{}
	for _, h := range histories {
		for _, s := range h.states {
			byTerm[s.term] = cmp.Or(s.leader, byTerm[s.term])
		}
	}
	for _, term := range slices.Sorted(maps.Keys(byTerm)) {
		if i := slices.IndexFunc(voters, func(v voter) bool { return isMember(v.ID, byTerm[term]) }); i >= 0 {
			names = append(names, voters[i].name)
		}
	}
	return slices.Compact(names)
}

// hasRestarted goes by the counters. The start time would also move if somebody set the clock.
func (p pages) hasRestarted() bool {
	_, continues := p.last.WALFsync.Since(p.first.WALFsync)
	return p.url != "" && !continues
}

// requests returns nil unless the counters cover the run.
func (p pages) requests() *cause.Requests {
	if p.url == "" || p.hasRestarted() {
		return nil
	}

	first, last := p.first.Clients, p.last.Clients
	return &cause.Requests{
		Slow: int(max(last.SlowRequests-first.SlowRequests, 0)), Keys: last.Keys,
		Sent: max(last.SentBytes-first.SentBytes, 0), Received: max(last.ReceivedBytes-first.ReceivedBytes, 0),
	}
}

// times returns what a histogram has counted during the run.
func (p pages) times(of func(probes.EtcdMetrics) probes.Histogram) (times cause.Times) {
	h, continues := of(p.last).Since(of(p.first))
	if !continues {
		h = of(p.last)
	}
	var below probes.Bucket
	for _, b := range h.Buckets {
		times.Add(time.Duration(below.Le*float64(time.Second)).Round(time.Microsecond), int(b.Count-below.Count))
		below = b
	}
	return times
}
