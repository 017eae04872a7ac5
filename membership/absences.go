package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
)

// manyAbsences within a day make a host unfit. An update with a reboot and a restart causes two.
const manyAbsences = 3

// hour is an hour with the default period, and shrinks with it.
func (a *assessment) hour() time.Duration { return fitness.HourWindows * a.in.Policy.Window() }

func length(x fitness.Absence) time.Duration { return x.To.Sub(x.From) }

func (a *assessment) isLong(x fitness.Absence) bool { return length(x) >= a.hour() }

// isNight reports whether a host slept for an hour or more.
func (a *assessment) isNight(x fitness.Absence) bool {
	return x.Cause == fitness.Stalled && a.isLong(x)
}

// shares reports whether one of the absences overlaps x. A night is shared only by an absence that is half
// as long, and not by a Node that is not Ready for a minute when the servers wake up.
func (a *assessment) shares(absences []fitness.Absence, x fitness.Absence) bool {
	dwarfs := func(x, y fitness.Absence) bool { return a.isNight(x) && length(x) > 2*length(y) }
	return slices.ContainsFunc(absences, func(y fitness.Absence) bool { return overlap(x, y) && !dwarfs(x, y) && !dwarfs(y, x) })
}

func overlap(x, y fitness.Absence) bool { return !x.From.After(y.To) && !y.From.After(x.To) }

// findOutages returns the absences that all hosts share, such as power cuts. Silent hosts cannot tell.
func (a *assessment) findOutages() []fitness.Absence {
	hosts := only(slices.Clone(a.names), func(h string) bool { return a.hosts[h].Reachable })
	if len(hosts) == 0 {
		return nil
	}
	return only(slices.Clone(a.hosts[hosts[0]].Absences), func(x fitness.Absence) bool {
		return every(hosts, func(h string) bool { return a.shares(a.hosts[h].Absences, x) })
	})
}

// absences returns a host's own absences, without the outages of the whole fleet.
func (a *assessment) absences(host string) []fitness.Absence {
	return slices.DeleteFunc(slices.Clone(a.hosts[host].Absences), func(x fitness.Absence) bool { return a.shares(a.outages, x) })
}

// longAbsences counts a host's absences of an hour or more.
func (a *assessment) longAbsences(host string) int {
	return count(a.absences(host), a.isLong)
}

// sleptAlone reports whether a voter slept for an hour while a candidate stayed up. The candidate's
// record must reach back that far. Late samples stretch its windows, so they get some slack.
func (a *assessment) sleptAlone(voter string, x fitness.Absence) bool {
	if !a.isVoter(voter) || !a.isNight(x) {
		return false
	}
	needed := min(fitness.RecordSize, int(a.in.Now.Sub(x.From)/a.in.Policy.Window()))
	standbys := a.candidates()
	if op := a.in.Open; op != nil && a.hosts[op.In] != nil { // or the voter would look fit once its successor has joined
		standbys = append(standbys, op.In)
	}
	return slices.ContainsFunc(standbys, func(c string) bool {
		slept := func(y fitness.Absence) bool { return a.isLong(y) && overlap(x, y) }
		record := a.reading(c, fitness.Memory).Record
		return record != nil && 10*record.Windows >= 9*needed && !slices.ContainsFunc(a.hosts[c].Absences, slept)
	})
}

// forgive is the next step for a host whose record speaks against it.
func forgive(host string) string {
	return "suffrage explain " + host + "; if it was repaired: suffrage clear-quarantine " + host
}

// instability returns the stability reading of a host whose absences make it unfit, or nil.
func (a *assessment) instability(h *Host) *fitness.Reading {
	own := a.absences(h.Name)
	today := count(own, func(x fitness.Absence) bool { return a.in.Now.Sub(x.To) < fitness.DayWindows*a.in.Policy.Window() })
	sleptAlone := func(x fitness.Absence) bool { return a.sleptAlone(h.Name, x) }
	if today < manyAbsences && count(own, a.isLong) < 2 && !slices.ContainsFunc(own, sleptAlone) {
		return a.recentNotReady(h.Name, own)
	}
	r := &fitness.Reading{Signal: fitness.Stability, Host: h.Name, Band: fitness.Over, Held: fitness.Whole, Count: fitness.WindowSize,
		Figure: fitness.Figure(len(own)), DecidedBy: fitness.ByRecord, Since: a.in.Now}
	for _, x := range own {
		r.Since = earlier(r.Since, x.From)
	}
	r.Note = fmt.Sprintf("absent %d times since %s, for %s in all", len(own), formatTime(r.Since), roughly(sum(own, length)))
	if len(own) == 1 {
		r.Note = fmt.Sprintf("it slept or hung for %s from %s on, while a standby stayed up", roughly(length(own[0])), formatTime(r.Since))
	}
	return r
}

// recentNotReady returns the stability reading of a host whose Node was not Ready within the window, or
// nil. Like a restart, it counts once the host is back, and never lasts for a whole window.
func (a *assessment) recentNotReady(host string, own []fitness.Absence) *fitness.Reading {
	x := find(own, func(x fitness.Absence) bool {
		return x.Cause == fitness.NotReady && a.in.Now.Sub(x.To) < a.in.Policy.Window()
	})
	if x == nil || a.hosts[host].checkNodeReady() != nil || isOverFor(a.reading(host, fitness.Stability), 0) {
		return nil
	}
	held := 1 + int(max(0, a.in.Now.Sub(x.To))/a.in.Policy.Period.Std())
	return &fitness.Reading{Signal: fitness.Stability, Host: host, Band: fitness.Over, Held: held, Count: fitness.WindowSize, Figure: 1,
		DecidedBy: fitness.ByRecord, Since: x.From, Note: "its Node was not Ready for " + roughly(length(*x))}
}
