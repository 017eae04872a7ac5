package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// manyAbsences within a day make a host unfit. An update with a reboot and a restart causes two.
const manyAbsences = 3

// scaledHour returns an hour with the default period of the probes, and less with a shorter period.
func (a *assessment) scaledHour() time.Duration { return fitness.HourWindows * a.in.Policy.Window() }

func absenceLength(x fitness.Absence) time.Duration { return x.To.Sub(x.From) }

func (a *assessment) isLongAbsence(x fitness.Absence) bool { return absenceLength(x) >= a.scaledHour() }

// isLongSleep reports whether a host slept for an hour or more.
func (a *assessment) isLongSleep(x fitness.Absence) bool {
	return x.Cause == fitness.Stalled && a.isLongAbsence(x)
}

// sharesAbsence reports whether one of the absences overlaps x. Only one of at least half its length matches a
// long sleep. So a Node that is not Ready for a minute when the servers wake up does not share theirs.
func (a *assessment) sharesAbsence(absences []fitness.Absence, x fitness.Absence) bool {
	dwarfs := func(x, y fitness.Absence) bool { return a.isLongSleep(x) && absenceLength(x) > 2*absenceLength(y) }
	return slices.ContainsFunc(absences, func(y fitness.Absence) bool { return absencesOverlap(x, y) && !dwarfs(x, y) && !dwarfs(y, x) })
}

func absencesOverlap(x, y fitness.Absence) bool { return !x.From.After(y.To) && !y.From.After(x.To) }

// findOutages returns the absences that all hosts share, such as power cuts. Silent hosts cannot tell.
func (a *assessment) findOutages() []fitness.Absence {
	hosts := only(slices.Clone(a.names), func(h string) bool { return a.hosts[h].Reachable })
	if len(hosts) == 0 {
		return nil
	}
	return only(slices.Clone(a.hosts[hosts[0]].Absences), func(x fitness.Absence) bool {
		return every(hosts, func(h string) bool { return a.sharesAbsence(a.hosts[h].Absences, x) })
	})
}

// ownAbsences returns a host's own absences, without the outages of the whole fleet.
func (a *assessment) ownAbsences(host string) []fitness.Absence {
	return slices.DeleteFunc(slices.Clone(a.hosts[host].Absences), func(x fitness.Absence) bool { return a.sharesAbsence(a.outages, x) })
}

// countLongAbsences counts a host's absences of an hour or more.
func (a *assessment) countLongAbsences(host string) int {
	return count(a.ownAbsences(host), a.isLongAbsence)
}

// sleptAlone reports whether a voter slept for an hour while a candidate stayed up. The candidate's
// record must reach back that far. Late samples stretch its windows, so they get some slack.
func (a *assessment) sleptAlone(voter string, x fitness.Absence) bool {
	if !a.isVoter(voter) || !a.isLongSleep(x) {
		return false
	}
	needed := min(fitness.RecordSize, int(a.in.Now.Sub(x.From)/a.in.Policy.Window()))
	standbys := a.candidates()
	if op := a.in.Open; op != nil && a.hosts[op.In] != nil { // or the voter would look fit once its successor has joined
		standbys = append(standbys, op.In)
	}
	return slices.ContainsFunc(standbys, func(c string) bool {
		slept := func(y fitness.Absence) bool { return a.isLongAbsence(y) && absencesOverlap(x, y) }
		record := a.reading(c, fitness.Memory).Record
		return record != nil && 10*record.Windows >= 9*needed && !slices.ContainsFunc(a.hosts[c].Absences, slept)
	})
}

// clearRecordAdvice returns the next step for a host that is refused because of its record.
func clearRecordAdvice(host string) advice.Text {
	return advice.Textf("%s; if it was repaired: %s",
		advice.Run("suffrage explain %s", host), advice.Run("suffrage clear-quarantine %s", host))
}

// judgeAbsences returns the stability reading of a host whose absences make it unfit, or nil.
func (a *assessment) judgeAbsences(h *Host) *fitness.Reading {
	own := a.ownAbsences(h.Name)
	today := count(own, func(x fitness.Absence) bool { return a.in.Now.Sub(x.To) < fitness.DayWindows*a.in.Policy.Window() })
	sleptAlone := func(x fitness.Absence) bool { return a.sleptAlone(h.Name, x) }
	if today < manyAbsences && count(own, a.isLongAbsence) < 2 && !slices.ContainsFunc(own, sleptAlone) {
		return a.judgeRecentNotReady(h.Name, own)
	}
	r := &fitness.Reading{Signal: fitness.Stability, Host: h.Name, Band: fitness.Over, Held: fitness.Whole, Count: fitness.WindowSize,
		Figure: fitness.Figure(len(own)), DecidedBy: fitness.ByRecord, Since: a.in.Now}
	for _, x := range own {
		r.Since = earlier(r.Since, x.From)
	}
	r.Note = fmt.Sprintf("absent %d times since %s, for %s in all", len(own), formatTime(r.Since), text.EstimateInWords(sum(own, absenceLength)))
	if len(own) == 1 {
		r.Note = fmt.Sprintf("it slept or hung for %s from %s on, while a standby stayed up", text.EstimateInWords(absenceLength(own[0])), formatTime(r.Since))
	}
	return r
}

// judgeRecentNotReady returns the stability reading of a host whose Node was not Ready within the window, or
// nil. Like a restart, it counts once the host is back, and never lasts for a whole window.
func (a *assessment) judgeRecentNotReady(host string, own []fitness.Absence) *fitness.Reading {
	x := find(own, func(x fitness.Absence) bool {
		return x.Cause == fitness.NotReady && a.in.Now.Sub(x.To) < a.in.Policy.Window()
	})
	if x == nil || a.hosts[host].checkNodeReady() != nil || isOverFor(a.reading(host, fitness.Stability), 0) {
		return nil
	}
	held := 1 + int(max(0, a.in.Now.Sub(x.To))/a.in.Policy.Period.Std())
	return &fitness.Reading{Signal: fitness.Stability, Host: host, Band: fitness.Over, Held: held, Count: fitness.WindowSize, Figure: 1,
		DecidedBy: fitness.ByRecord, Since: x.From, Note: "its Node was not Ready for " + text.EstimateInWords(absenceLength(*x))}
}
