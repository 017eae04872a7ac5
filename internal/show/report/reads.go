package report

import (
	"cmp"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// SlowReadSpan is a voter whose measured reads took much longer than its predicted writes.
type SlowReadSpan struct {
	Host string `json:"host"`
	// Worst is the longest mean time of a read, in seconds.
	Worst fitness.Figure `json:"worst"`
	Span
}

// slowReads sums up the slow reads by their voter.
type slowReads struct {
	hosts spans[string]
	worst map[string]fitness.Figure
}

func (s *slowReads) hold(slow []membership.ReadCheck, from, to time.Time, after bool) {
	var hosts []string
	for _, c := range slow {
		hosts = append(hosts, c.Host)
	}
	s.hosts.hold(hosts, from, to, after)

	if s.worst == nil {
		s.worst = map[string]fitness.Figure{}
	}
	for _, c := range slow {
		if s.hosts.of[c.Host] != nil { // that bounds the hosts
			s.worst[c.Host] = max(s.worst[c.Host], c.Read)
		}
	}
}

func (s *slowReads) report() []SlowReadSpan {
	return longestFirst(&s.hosts, cmp.Compare, func(host string, span Span) SlowReadSpan { return SlowReadSpan{host, s.worst[host], span} })
}

func (r Report) slowReadFinding() finding {
	f := finding{Topic: "Slower than predicted"}
	for _, s := range r.SlowReads {
		f.say("For %s, a read through %s took up to %s, last on %s.", text.Period(s.Seconds), s.Host, figure(s.Worst), stamp(s.Last))
	}
	if len(f.Lines) > 0 {
		f.say("The measurements do not explain that, so the write times in this report are too low for that time.")
	}
	return f
}
