package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// manyAbsences within a day make a host unfit. An update with a reboot and a restart causes two.
const manyAbsences = 3

// scaledHour returns an hour with the default period of the probes, and less with a shorter period.
func (a *assessment) scaledHour() time.Duration { return fitness.HourWindows * a.in.Policy.Window() }

// scaledDay is scaledHour for a day.
func (a *assessment) scaledDay() time.Duration { return fitness.DayWindows * a.in.Policy.Window() }

func (a *assessment) dayInWords() string { return text.EstimateInWords(a.scaledDay()) }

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
	hosts := only(a.names, func(h string) bool { return a.hosts[h].Reachable })
	if len(hosts) == 0 {
		return nil
	}
	return only(a.hosts[hosts[0]].Absences, func(x fitness.Absence) bool {
		return every(hosts, func(h string) bool { return a.sharesAbsence(a.hosts[h].Absences, x) })
	})
}

// isSameRestart reports whether two absences are restarts at about the same time. A Node that is not Ready
// counts like a restart, and a sleep never does. After a power cut an agent may not know exactly when it stopped, so
// it is enough that both absences share most of their time.
func (a *assessment) isSameRestart(x, y fitness.Absence) bool {
	apart := x.From.Sub(y.From).Abs()
	alike := apart+x.To.Sub(y.To).Abs() <= min(absenceLength(x), absenceLength(y))
	return x.Cause != fitness.Stalled && y.Cause != fitness.Stalled && (apart <= a.in.Policy.Window() || alike)
}

// hasRestart reports whether one of the absences is the same restart as x.
func (a *assessment) hasRestart(absences []fitness.Absence, x fitness.Absence) bool {
	return slices.ContainsFunc(absences, func(y fitness.Absence) bool { return a.isSameRestart(x, y) })
}

// findPowerCuts returns the restarts that all voters or all candidates share, and at least two hosts. A laptop
// has a battery, so a power cut rarely hits the whole fleet.
func (a *assessment) findPowerCuts() (cuts []fitness.Absence) {
	if count(a.names, func(h string) bool { return len(a.hosts[h].Absences) > 0 }) < 2 {
		return nil
	}
	for _, group := range a.recentGroups() {
		for _, host := range group {
			for _, x := range a.hosts[host].Absences {
				hit := func(h string) bool { return a.hasRestart(a.hosts[h].Absences, x) }
				stayedUp := func(h string) bool { return !hit(h) && a.recordCovers(h, x) }
				if x.Cause != fitness.Stalled && !a.hasRestart(cuts, x) && !slices.ContainsFunc(group, stayedUp) && count(group, hit) >= 2 {
					cuts = append(cuts, x)
				}
			}
		}
	}
	slices.SortStableFunc(cuts, func(x, y fitness.Absence) int { return x.From.Compare(y.From) })
	return cuts
}

// recentGroups returns the voters and the candidates, now and before each operation that the records span.
// Otherwise the first swap of a route would mix both groups, and a power cut would block the second.
func (a *assessment) recentGroups() (groups [][]string) {
	voters := a.voters
	goBack := func(op Operation) {
		voters = only(a.names, func(h string) bool { return h == op.Out || h != op.In && slices.Contains(voters, h) })
	}
	addGroups := func() {
		others := lists.Without(a.names, voters)
		groups = append(groups, voters, only(others, func(h string) bool { return a.hosts[h].Mark.IsEligible() }),
			only(others, a.mayBecomeEligible))
	}
	if op := a.in.Open; op != nil {
		goBack(*op)
	}
	addGroups()
	for _, op := range slices.Backward(a.history) {
		if op.Outcome == Completed && !op.Change().Regrades() && a.in.Now.Sub(op.Ended) < fitness.RecordSize*a.in.Policy.Window() {
			goBack(op)
			addGroups()
		}
	}
	return groups
}

// recordCovers reports whether a host's record shows what the host did during an absence of another one.
func (a *assessment) recordCovers(host string, x fitness.Absence) bool {
	absences := a.hosts[host].Absences
	asleep := slices.ContainsFunc(absences, func(y fitness.Absence) bool {
		return a.isLongSleep(y) && y.From.Before(x.From) && y.To.After(x.To)
	})
	older := slices.ContainsFunc(absences, func(y fitness.Absence) bool { return y.Cause != fitness.NotReady && y.To.Before(x.From) })
	return !asleep && (older || a.recordLength(host) >= a.in.Now.Sub(x.To))
}

// recordLength returns how far back a host's record reaches. It has no windows from the times when its agent did
// not run.
func (a *assessment) recordLength(host string) (length time.Duration) {
	record := a.reading(host, fitness.Memory).Record
	if record == nil {
		return 0
	}
	for _, x := range a.hosts[host].Absences {
		if x.Cause != fitness.NotReady {
			length += absenceLength(x)
		}
	}
	return length + time.Duration(record.Windows)*a.in.Policy.Window()
}

// ownAbsences returns a host's own absences, without the outages of the whole fleet and without power cuts.
func (a *assessment) ownAbsences(host string) []fitness.Absence {
	return slices.DeleteFunc(slices.Clone(a.hosts[host].Absences), func(x fitness.Absence) bool {
		return a.sharesAbsence(a.outages, x) || a.hasRestart(a.powerCuts, x)
	})
}

// describePowerCuts returns the part of a plan's reason about the power cuts that hit one of these hosts, or nil.
func (a *assessment) describePowerCuts(hosts []string) []advice.Text {
	hitBy := func(x fitness.Absence, hosts []string) []string {
		return only(hosts, func(h string) bool { return a.hasRestart(a.hosts[h].Absences, x) })
	}
	cuts := only(a.powerCuts, func(x fitness.Absence) bool { return len(hitBy(x, hosts)) > 0 })
	if len(cuts) == 0 {
		return nil
	}
	last := cuts[len(cuts)-1]
	hit := hitBy(last, a.names)
	if len(hit) > fitness.MaxVoters {
		hit = []string{text.Count(len(hit), "host")}
	}
	what := fmt.Sprintf("the shared outage of %s at %s", text.JoinNames(hit), text.ShortUTC(last.From))
	if len(cuts) == 1 {
		return []advice.Text{advice.From(what + " counts against no host")}
	}
	return []advice.Text{advice.Textf("%s, and %d before it, count against no host", what, len(cuts)-1)}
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
	needed := min(fitness.RecordSize*a.in.Policy.Window(), a.in.Now.Sub(x.From)).Truncate(a.in.Policy.Window())
	standbys := a.candidates()
	if op := a.in.Open; op != nil && a.hosts[op.In] != nil { // or the voter would look fit once its successor has joined
		standbys = append(standbys, op.In)
	}
	return slices.ContainsFunc(standbys, func(c string) bool {
		slept := func(y fitness.Absence) bool { return a.isLongAbsence(y) && absencesOverlap(x, y) }
		return a.recordLength(c) >= needed-needed/10 && !slices.ContainsFunc(a.ownAbsences(c), slept)
	})
}

// judgeAbsences returns the stability reading of a host whose absences make it unfit, or nil.
func (a *assessment) judgeAbsences(h *Host) *fitness.Reading {
	own := a.ownAbsences(h.Name)
	today := count(own, func(x fitness.Absence) bool { return a.in.Now.Sub(x.To) < fitness.DayWindows*a.in.Policy.Window() })
	sleptAlone := func(x fitness.Absence) bool { return a.sleptAlone(h.Name, x) }
	if today < manyAbsences && count(own, a.isLongAbsence) < 2 && !slices.ContainsFunc(own, sleptAlone) {
		return a.judgeRecentNotReady(h.Name)
	}
	r := &fitness.Reading{Signal: fitness.Stability, Host: h.Name, Band: fitness.Over, Held: fitness.Whole, Count: fitness.WindowSize,
		Figure: fitness.Figure(len(own)), DecidedBy: fitness.ByRecord, Since: a.in.Now}
	for _, x := range own {
		r.Since = earlier(r.Since, x.From)
	}
	r.Note = fmt.Sprintf("absent %d times since %s, for %s in all",
		len(own), text.ShortUTC(r.Since), text.EstimateInWords(sum(own, absenceLength)))
	if len(own) == 1 {
		r.Note = fmt.Sprintf("it slept or hung for %s from %s on, while a standby stayed up",
			text.EstimateInWords(absenceLength(own[0])), text.ShortUTC(r.Since))
	}
	return r
}

// judgeRecentNotReady returns the stability reading of a host whose Node was not Ready within the window, or
// nil. Like a restart, it counts once the host is back, and never lasts for a whole window. A power cut
// excuses only the record, so it counts here.
func (a *assessment) judgeRecentNotReady(host string) *fitness.Reading {
	x := lists.Find(a.hosts[host].Absences, func(x fitness.Absence) bool {
		return x.Cause == fitness.NotReady && a.in.Now.Sub(x.To) < a.in.Policy.Window() && !a.sharesAbsence(a.outages, x)
	})
	if x == nil || a.hosts[host].checkNodeReady() != nil || isOverFor(a.reading(host, fitness.Stability), 0) {
		return nil
	}
	held := 1 + int(max(0, a.in.Now.Sub(x.To))/a.in.Policy.Period.Std())
	return &fitness.Reading{Signal: fitness.Stability, Host: host, Band: fitness.Over, Held: held, Count: fitness.WindowSize, Figure: 1,
		DecidedBy: fitness.ByRecord, Since: x.From, Note: "its Node was not Ready for " + text.EstimateInWords(absenceLength(*x))}
}
