package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/strict"
	"suffrage/internal/base/text"
)

// problem is a value that inputs cannot have. The zero value means that all is well.
type problem struct {
	key     string // below the object that has it: "limits/wal_fsync"
	found   string // empty if it is missing
	allowed string
}

// validate refuses values that a person mistyped. Decide would misunderstand some of them: an
// unknown signal, for example, never makes a host unfit.
func (in Inputs) validate(data []byte) error {
	if p := cmp.Or(in.findProblem(), in.Policy.findProblem()); p != (problem{}) {
		return p.errorAt(data, "")
	}
	if in.Request != nil {
		if err := in.Request.Validate(); err != nil {
			return strict.At(data, "/request", err.Error())
		}
	}
	if in.Downtime != nil {
		if err := in.Downtime.Validate(); err != nil {
			return strict.At(data, "/downtime", err.Error())
		}
	}
	for i, d := range in.StandbysDown {
		if err := d.Validate(); err != nil {
			return strict.At(data, fmt.Sprintf("/standbys_down/%d", i), err.Error())
		}
	}
	if in.Open != nil {
		if p := in.Open.findProblem(""); p != (problem{}) {
			return p.errorAt(data, "/open")
		}
	}
	return cmp.Or(
		checkAll(data, "/readings", in.Readings, readingProblem),
		checkAll(data, "/operations", in.Operations, func(o Operation) problem { return o.findProblem(Completed, Undone, Stopped) }),
		checkAll(data, "/view/members", in.View.Members, func(m Member) problem { return checkPresent("id", m.ID, "the member's ID") }),
		checkAll(data, "/view/hosts", in.View.Hosts, Host.findProblem))
}

// checkAll returns the first problem of a list's items as an error, or nil.
func checkAll[T any](data []byte, place string, list []T, check func(T) problem) error {
	for i, v := range list {
		if p := check(v); p != (problem{}) {
			return p.errorAt(data, fmt.Sprintf("%s/%d", place, i))
		}
	}
	return nil
}

// errorAt turns the problem into an error that names its line and key in the JSON data.
func (p problem) errorAt(data []byte, place string) error {
	return strict.At(data, place+"/"+p.key, fmt.Sprintf("%s; allowed: %s", cmp.Or(p.found, "missing"), p.allowed))
}

// checkPresent returns a problem if a required text is empty.
func checkPresent(key, found, allowed string) problem {
	if found == "" {
		return problem{key, "", allowed}
	}
	return problem{}
}

// checkOneOf returns a problem if a value is not among the allowed ones.
func checkOneOf[S ~string](key string, found S, allowed ...S) problem {
	if slices.Contains(allowed, found) {
		return problem{}
	}
	names := each(allowed, func(a S) string { return cmp.Or(string(a), "nothing") })
	p := problem{key, "", strings.Join(names, ", ")}
	if found != "" {
		p.found = fmt.Sprintf("found %.80q", found)
	}
	return p
}

// checkRange returns a problem if a number is below least or above most.
func checkRange[N int | int64 | float64 | fitness.Figure | fitness.Duration](key string, found, least, most N, allowed string) problem {
	if found >= least && found <= most {
		return problem{}
	}
	return problem{key, fmt.Sprintf("found %v", found), allowed}
}

// findProblem checks that the inputs have their times, and that a failed act has a known verb.
func (in Inputs) findProblem() problem {
	const time = "a time such as 2026-01-31T12:00:00Z"
	switch {
	case in.Now.IsZero():
		return problem{"now", "", time}
	case in.View.At.IsZero():
		return problem{"view/at", "", time}
	case in.Failed != nil:
		return checkOneOf("failed/verb", in.Failed.Verb,
			Drain, SaveSnapshot, StoreSwap, AddLearner, StartMember, Promote, MoveLeader, Fence, Unfence,
			AnnounceRemoval, RequestRemoval, WithdrawRemoval, RemoveMember, Retire, Regrade, Finish, Wait)
	}
	return problem{}
}

// findProblem returns the first value of the policy that is unknown or out of range.
func (p Policy) findProblem() problem {
	const most, longest = 1 << 62, fitness.Duration(1 << 62)
	l := p.Limits
	return cmp.Or(
		checkOneOf("policy/mode", p.Mode, Modes...),
		checkOneOf("policy/placement", p.Placement, PlaceByLimits, PlaceBest, ""),
		checkOneOf("policy/flavour", p.Flavour, K3s, External, ""),
		checkRange("policy/target", p.Target, 0, 99, "a number of voters"), // a refusal says which of these are possible
		checkRange("policy/maximum", p.Maximum, 0, most, "a number of members above the target"),
		checkRange("policy/period", p.Period, 1, longest, "a duration above 0, such as 3s"),
		checkRange("policy/stall_time", p.StallTime, 1, longest, "a duration above 0, such as 5m"),
		checkRange("policy/regrade_headroom", p.RegradeHeadroom, 0, most, "bytes, 0 or more"),
		checkRange("policy/drain_timeout", p.DrainTimeout, 0, longest, "a duration, such as 5m"),
		checkRange("policy/limits/election_timeout", l.ElectionTimeout, 1, longest, "a duration above 0, such as 1s"),
		checkRange("policy/limits/wal_fsync", l.WALFsync, 1, longest, "a duration above 0, such as 10ms"),
		checkRange("policy/limits/backend_commit", l.BackendCommit, 1, longest, "a duration above 0, such as 25ms"),
		checkRange("policy/limits/storage_quota", l.StorageQuota, 0, most, "bytes, 0 or more"),
		checkRange("policy/limits/memory_used_max", l.MemoryUsedMax, 1e-9, 1, "a share above 0, up to 1"))
}

// signals are the names that a reading may have.
var signals = each(fitness.Signals(), func(s fitness.Spec) fitness.Signal { return s.Signal })

// readingProblem returns the first value of a reading that is missing, unknown or out of range.
func readingProblem(r fitness.Reading) problem {
	const samples = "0 to 100 samples"
	peer := checkOneOf("peer", r.Peer, "")
	if r.Signal.OfPair() {
		peer = checkPresent("peer", r.Peer, "the host at the other end")
	}
	return cmp.Or(
		checkOneOf("signal", r.Signal, signals...),
		checkPresent("host", r.Host, "the host that measured"), peer,
		checkRange("held", r.Held, 0, fitness.Whole, "0 to 200 evaluations"),
		checkRange("count", r.Count, 0, fitness.WindowSize, samples),
		checkRange("lost", r.Lost, 0, fitness.WindowSize, samples),
		checkRange("lost_now", r.LostNow, 0, fitness.SeriesSize, "0 to 400 samples"),
		checkRange("over", r.Over, 0, fitness.WindowSize, samples),
		checkOneOf("decided_by", r.DecidedBy, "probe", "histogram", ""),
		recordProblem(r.Record))
}

// recordProblem returns the first value of a reading's long-term record that is out of range.
func recordProblem(r *fitness.Record) problem {
	if r == nil {
		return problem{}
	}
	const windows, figure = "0 up to the number of windows", "0 or more"
	return cmp.Or(
		checkRange("record/windows", r.Windows, 1, fitness.RecordSize, "1 to 576 windows"),
		checkRange("record/over", r.Over, 0, r.Windows, windows),
		checkRange("record/spells", r.Spells, 0, r.Windows, windows),
		checkRange("record/longest", r.Longest, 0, r.Windows, windows),
		checkRange("record/streak", r.Streak, 0, r.Windows, windows),
		checkRange("record/calm", r.Calm, 0, r.Windows, windows),
		checkRange("record/typical", r.Typical, 0, fitness.Inf, figure),
		checkRange("record/tail", r.Tail, 0, fitness.Inf, figure),
		checkRange("record/recent", r.Recent, 0, fitness.Inf, figure))
}

// absenceProblem checks that an absence has a beginning, no earlier end, and a known cause.
func absenceProblem(key string, a fitness.Absence) problem {
	switch {
	case a.From.IsZero():
		return problem{key + "/from", "", "a time such as 2026-01-31T12:00:00Z"}
	case a.To.Before(a.From):
		return problem{key + "/to", "found " + text.ShortUTC(a.To), text.ShortUTC(a.From) + " or later"}
	}
	return checkOneOf(key+"/cause", a.Cause, fitness.Stalled, fitness.Restarted, fitness.NotReady)
}

// findProblem checks that the operation has an ID, one of the given outcomes, and no unknown grade.
func (o Operation) findProblem(outcomes ...Outcome) problem {
	return cmp.Or(
		checkPresent("id", o.ID, "the operation's ID"),
		checkOneOf("outcome", o.Outcome, outcomes...),
		checkOneOf("to", o.To, fitness.Full, fitness.EtcdOnly, ""))
}

// findProblem returns the first value of the host that is missing, unknown or out of range.
func (h Host) findProblem() problem {
	p := cmp.Or(
		checkPresent("name", h.Name, "the host's name"),
		checkRange("absences", len(h.Absences), 0, fitness.MaxAbsences, "at most 100 absences"),
		checkRange("crashes", len(h.Crashes), 0, fitness.MaxCrashes, "at most 32 crashes"),
		checkOneOf("facts/link/class", h.Facts.Link.Class,
			fitness.Wired, fitness.Wifi, fitness.Cellular, fitness.Virtual, fitness.UnknownLink, ""))
	for i, a := range h.Absences {
		p = cmp.Or(p, absenceProblem(fmt.Sprint("absences/", i), a))
	}
	if s := h.Facts.Server; s != nil {
		p = cmp.Or(p, checkOneOf("facts/server/grade", s.Grade, fitness.Full, fitness.EtcdOnly, ""))
	}
	return p
}
