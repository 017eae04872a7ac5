// Package reportcheck checks an agent's report before anything in it is used, because a faulty host must not
// mislead the controller. Agents use the same limits when they write a report.
package reportcheck

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/membership/host"
)

// InvalidError says why a report cannot be used. Then nothing in it is used.
type InvalidError struct{ Host, Reason string }

func (e *InvalidError) Error() string {
	return fmt.Sprintf("agent: the report of host %s cannot be used: %s", e.Host, e.Reason)
}

// Validate checks a report from outside. It must be of this version and from that host, within
// the limits, and its samples must be possible. Facts that only inform are checked for their
// size. Series of peers that are not in the roster are dropped.
func Validate(r *fitness.Report, host string, roster *identity.Roster, after uint64) error {
	bad := func(format string, args ...any) error {
		return &InvalidError{host, fmt.Sprintf(format, args...)}
	}
	switch {
	case r.Version != fitness.ReportVersion:
		return bad("it is of version %d, this build reads %d: run the same version of suffrage on all hosts", r.Version, fitness.ReportVersion)
	case r.Host != host:
		return bad("the agent believes that it is host %.80q: correct host in its settings", r.Host)
	case r.Instance == "" || !IsPrintable(r.Instance, 64):
		return bad("instance %.80q", r.Instance)
	case len(r.Software) > 128:
		return bad("the name of its version has %d bytes", len(r.Software))
	case r.Period.Std() < MinPeriod || r.Period.Std() > MaxPeriod:
		return bad("its period is %v, allowed are %v to %v", r.Period, MinPeriod, MaxPeriod)
	case r.Now <= 0 || r.Now > math.MaxInt64/2:
		return bad("its clock shows %d µs since 1970", r.Now)
	}
	isImpossible := func(at int64) bool { return at < r.Now-MaxExpiry || at > r.Now+Slack }
	if len(r.Crashes) > fitness.MaxCrashes || slices.ContainsFunc(r.Crashes, isImpossible) {
		return bad("its %d crashes are too many, or have impossible times", len(r.Crashes))
	}
	ignoreUnknown(r)
	if len(r.Series) > len(fitness.Signals())*(MaxPeers+1) {
		return bad("it has %d series", len(r.Series))
	}
	// A new roster reaches one host after the other. So a peer may be unknown here, and the
	// report is still good.
	r.Series = slices.DeleteFunc(r.Series, func(s fitness.Series) bool {
		_, known := roster.ByName(s.Peer)
		return s.Peer != "" && !known
	})
	seen := map[[2]string]bool{}
	for i := range r.Series {
		s := &r.Series[i]
		name := [2]string{string(s.Signal), s.Peer}
		if reason := SeriesProblem(s, r, host, after); reason != "" {
			return bad("series %.40q %.80q: %s", s.Signal, s.Peer, reason)
		}
		if seen[name] {
			return bad("series %.40q %.80q is there twice", s.Signal, s.Peer)
		}
		seen[name] = true
	}
	if reason := cmp.Or(factsProblem(&r.Facts, r.Now), SettingsProblem(r.Facts.Settings), AbsencesProblem(r.Absences, r.Now+Slack)); reason != "" {
		return bad("%s", reason)
	}
	return nil
}

// SeriesProblem says what is wrong with a series, "" when nothing is.
func SeriesProblem(s *fitness.Series, r *fitness.Report, host string, after uint64) string {
	switch {
	case s.Signal.OfPair() != (s.Peer != ""):
		return "a pair's signal needs a peer, a host's has none"
	case s.Peer == host:
		return "a host is not its own peer"
	case len(s.Samples) > fitness.SeriesSize:
		return fmt.Sprintf("%d samples, at most %d", len(s.Samples), fitness.SeriesSize)
	case len(s.Bounds) > MaxBounds:
		return fmt.Sprintf("%d readings of a histogram, at most %d", len(s.Bounds), MaxBounds)
	case len(s.Error) > 2*MaxText:
		return fmt.Sprintf("an error text of %d bytes", len(s.Error))
	}
	seq, at := after, int64(0)
	for _, m := range s.Samples {
		if reason := sampleProblem(m, s.Signal, r, seq, at); reason != "" {
			return fmt.Sprintf("sample %d: %s", m.Seq, reason)
		}
		seq, at = m.Seq, m.At
	}
	at = 0
	for _, b := range s.Bounds {
		if b.At < at || b.At > r.Now+Slack || !(b.Lo >= 0 && b.Lo < b.Hi) {
			return fmt.Sprintf("its histogram says %v to %v at %d", b.Lo, b.Hi, b.At)
		}
		at = b.At
	}
	return SummariesProblem(s.Summaries, after, r.Last, r.Now+Slack)
}

// SummariesProblem says what is wrong with the summaries of a series, or returns "". Their times may
// be before 1970, because a host without a hardware clock can start in that year.
func SummariesProblem(all []fitness.Summary, after, last uint64, now int64) string {
	if len(all) > fitness.RecordSize {
		return fmt.Sprintf("%d summaries, at most %d", len(all), fitness.RecordSize)
	}
	seq, at := after, now-MaxExpiry
	for _, s := range all {
		switch {
		case seq > 0 && s.Seq <= seq || s.Seq > last:
			return fmt.Sprintf("summary %d is out of order after %d, with %d the last", s.Seq, seq, last)
		case s.At < at || s.At > now:
			return fmt.Sprintf("a summary's time %d is not between %d and %d", s.At, at, now)
		case !(s.Mean >= 0 && s.Mean <= math.MaxInt64 && s.Figure >= 0):
			return fmt.Sprintf("a summary has the mean %v and the figure %v", s.Mean, s.Figure)
		}
		seq, at = s.Seq, s.At
	}
	return ""
}

// AbsencesProblem says what is wrong with a host's absences, or returns "".
func AbsencesProblem(all []fitness.Absence, now int64) string {
	if len(all) > fitness.MaxAbsences {
		return fmt.Sprintf("%d absences, at most %d", len(all), fitness.MaxAbsences)
	}
	for _, a := range all {
		if a.From.UnixMicro() < now-MaxExpiry || a.To.Before(a.From) || a.To.UnixMicro() > now || !IsPrintable(string(a.Cause), 64) {
			return fmt.Sprintf("an absence (%.40q) from %v to %v is impossible", a.Cause, a.From, a.To)
		}
	}
	return ""
}

// sampleProblem says why a sample is impossible, or returns "". seq and at are those of the previous sample.
func sampleProblem(m fitness.Sample, signal fitness.Signal, r *fitness.Report, seq uint64, at int64) string {
	switch {
	case m.Seq <= seq || m.Seq > r.Last:
		return fmt.Sprintf("out of order after %d, with %d the last", seq, r.Last)
	case m.At <= 0 || m.At < at || m.At > r.Now+Slack:
		return fmt.Sprintf("its time %d is before the sample's before it, or after the report's %d", m.At, r.Now)
	case math.IsNaN(m.Value) || math.IsInf(m.Value, 0) || m.Value < 0 && !signal.Spec().Signed:
		return fmt.Sprintf("value %v", m.Value)
	case !(m.Late >= 0) || math.IsInf(m.Late, 0):
		return fmt.Sprintf("late by %v", m.Late)
	case m.State == fitness.Lost && !signal.OfPair():
		return "lost, and no ping"
	}
	return ""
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
	if f.Symptoms != nil && !arePossible(*f.Symptoms) { // they decide nothing, so the rest of the report still counts
		f.Symptoms = nil
	}
	if q := f.QuorumReads; q != nil && !(min(q.Mean, q.Lasting) >= 0 && max(q.Mean, q.Lasting) < fitness.Inf) { // nor do they
		f.QuorumReads = nil
	}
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
