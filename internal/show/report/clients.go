package report

import (
	"cmp"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

// slowForAnyone is the time of a write, in seconds, that is slow even if all servers need it. etcd warns of such requests.
const slowForAnyone = 0.1

// SlowServerSpan is a voter whose clients would have waited long even with the best leader.
type SlowServerSpan struct {
	Host string `json:"host"`
	// Write is the median of their slow writes (p99) meanwhile, in seconds.
	Write fitness.Figure `json:"write"`
	Span
}

// serverWrites sums up the write times of each server's clients.
type serverWrites map[string]*weights

func (s *serverWrites) add(slow membership.SlowServer, d time.Duration) {
	if slow.Host == "" || len(*s) >= maxHosts {
		return
	}
	if *s == nil {
		*s = serverWrites{}
	}
	if (*s)[slow.Host] == nil {
		(*s)[slow.Host] = &weights{}
	}
	(*s)[slow.Host].add(slow.Write, d)
}

// median returns the zero value for a host that was never slow.
func (s serverWrites) median(host string) membership.SlowServer {
	if s[host] == nil {
		return membership.SlowServer{}
	}
	return membership.SlowServer{Host: host, Write: s[host].at(0.5)}
}

// slowServers sums up the times in which no leader would have been fast for all clients.
type slowServers struct {
	spans  spans[string]
	writes serverWrites
}

func (s *slowServers) hold(m *timeline.Moment, from, to time.Time, after bool) {
	var hosts []string
	if leader, _, median := bestLeader(m); median > 0 {
		for i, took := range delaysOf(m, new(bool)).Writes(m.Voters, leader, 0) {
			if took >= slowForAnyone || membership.ClearlyFaster(took, median) {
				hosts = append(hosts, m.Voters[i])
				s.writes.add(membership.SlowServer{Host: m.Voters[i], Write: took}, to.Sub(from))
			}
		}
	}
	s.spans.hold(hosts, from, to, after)
}

// lasting returns the servers that were slow for long enough, the longest first.
func (s *slowServers) lasting(matters func(seconds float64) bool) []SlowServerSpan {
	if !matters(s.spans.total().Seconds()) {
		return nil
	}
	return longestFirst(&s.spans, cmp.Compare, func(host string, span Span) SlowServerSpan {
		return SlowServerSpan{host, s.writes.median(host).Write, span}
	})
}

// slowServerFinding names the servers whose clients stay slow. After a Yes, the better voters are the answer to that.
func (a Answer) slowServerFinding() finding {
	f := finding{Topic: "Slow even with the best leader"}
	if len(a.SlowServers) == 0 || a.Verdict == Yes || a.Placement != "" {
		return f
	}
	for _, s := range a.SlowServers[:min(3, len(a.SlowServers))] {
		wait := "for lost packets"
		if s.Write < fitness.Inf {
			wait = figure(s.Write) + " for a slow write"
		}
		f.say("%s's clients would have waited %s, %s", s.Host, wait, a.howLong(s.Seconds, s.Span))
	}
	f.say("That needs a faster disk or link, more CPU, or a better standby. To see which, run:\n%s",
		advice.Sudo("suffrage explain %s", a.SlowServers[0].Host))
	return f
}
