package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

// A voter that has just crashed may crash again, although it answers now. If another voter is stopped at that moment, two
// are missing. This file tells which voters are unsteady in that way, and for how long.

// minUnsteadyWindows is for how long a single crash makes a voter unsteady: 15 minutes with the default period.
const minUnsteadyWindows = 3

// crashingCode is distro.K3sCrashing. That package imports this one.
const crashingCode = "k3s-crashing"

// unsteadyVoter is a voter whose K3s or etcd has exited by itself so recently that it may do so again.
type unsteadyVoter struct {
	host string
	// crashes are the recent ones, oldest first. There is at least one.
	crashes []time.Time
	// until is when the voter is steady again, unless it crashes before.
	until time.Time
}

func (u unsteadyVoter) lastCrash() time.Time { return u.crashes[len(u.crashes)-1] }

// describe returns a clause such as "h2 has crashed 4 times since 11:12 UTC".
func (u unsteadyVoter) describe() string {
	if len(u.crashes) == 1 {
		return u.host + " crashed at " + text.ShortUTC(u.lastCrash())
	}
	return fmt.Sprintf("%s has crashed %d times since %s", u.host, len(u.crashes), text.ShortUTC(u.crashes[0]))
}

// isVoterUnsteady reports whether a voter has crashed so recently that it may do so again.
func (a *assessment) isVoterUnsteady(host string) bool {
	_, is := a.judgeCrashes(host)
	return is
}

// unsteadyVoters returns the voters that may crash again, the worst first.
func (a *assessment) unsteadyVoters() (found []unsteadyVoter) {
	for _, v := range a.voters {
		if u, is := a.judgeCrashes(v); is {
			found = append(found, u)
		}
	}
	slices.SortStableFunc(found, func(x, y unsteadyVoter) int {
		return cmp.Or(cmp.Compare(len(y.crashes), len(x.crashes)), y.lastCrash().Compare(x.lastCrash()))
	})
	return found
}

// judgeCrashes tells whether a voter is unsteady. That lasts for 15 minutes after its last crash, or for twice the longest
// gap between its crashes of the two hours before, but at most for an hour.
func (a *assessment) judgeCrashes(host string) (u unsteadyVoter, isUnsteady bool) {
	if !a.isVoter(host) {
		return u, false
	}
	crashes := a.crashesOf(host)
	if len(crashes) == 0 {
		return u, false
	}

	last := crashes[len(crashes)-1]
	crashes = only(crashes, func(at time.Time) bool { return last.Sub(at) <= 2*a.scaledHour() })
	lasts := minUnsteadyWindows * a.in.Policy.Window()
	for i := 1; i < len(crashes); i++ {
		lasts = max(lasts, 2*crashes[i].Sub(crashes[i-1]))
	}
	u = unsteadyVoter{host: host, crashes: crashes, until: last.Add(min(lasts, a.scaledHour()))}
	return u, a.in.Now.Before(u.until)
}

// crashesOf returns when a voter's K3s or etcd exited by itself, oldest first. It leaves out what a power cut explains,
// the failed starts of a server that was still joining, and all before the owner cleared the host's record.
func (a *assessment) crashesOf(host string) []time.Time {
	h := a.hosts[host]
	crashes := h.Crashes
	if crashes == nil {
		crashes = a.guessCrashes(h)
	}
	if len(crashes) == 0 {
		return nil
	}

	joined, cleared := a.joinedAt(host), a.clearedAt(host)
	crashes = only(crashes, func(at time.Time) bool { return at.After(joined) && at.After(cleared) && !a.followsPowerCut(h, at) })
	return slices.SortedFunc(slices.Values(crashes), time.Time.Compare)
}

// guessCrashes is for a host whose agent cannot tell a crash from a restart that somebody asked for. Its restarts count
// as crashes only if it has more of them than an update causes, or if its agent reports a crash loop.
func (a *assessment) guessCrashes(h *Host) (crashes []time.Time) {
	for _, x := range a.ownAbsences(h.Name) {
		if x.Cause == fitness.Restarted && !h.bootedDuring(x) && a.in.Now.Sub(x.To) < a.scaledDay() {
			crashes = append(crashes, x.To)
		}
	}
	isLooping := slices.ContainsFunc(h.Facts.K3sProblems, func(p fitness.K3sProblem) bool { return p.Code == crashingCode })
	if len(crashes) < manyAbsences && !isLooping {
		return nil
	}
	return crashes
}

// bootedDuring reports whether the host's newest boot was part of an absence.
func (h *Host) bootedDuring(x fitness.Absence) bool {
	booted := time.UnixMicro(h.Facts.System.Booted)
	return !booted.Before(x.From) && !booted.After(x.To)
}

// followsPowerCut reports whether an exit came while the hosts were starting after a power cut. K3s gives up if it finds
// no quorum. Voters that only crash at the same time have not booted.
func (a *assessment) followsPowerCut(h *Host, exit time.Time) bool {
	return slices.ContainsFunc(h.Absences, func(x fitness.Absence) bool {
		isNear := !exit.Before(x.From) && exit.Sub(time.UnixMicro(h.Facts.System.Booted)) <= a.in.Policy.Window()
		return isNear && h.bootedDuring(x) && (a.sharesAbsence(a.outages, x) || a.hasRestart(a.powerCuts, x))
	})
}

// joinedAt returns when an operation last gave a host its vote, or the zero time.
func (a *assessment) joinedAt(host string) (at time.Time) {
	if op := a.in.Open; op != nil && op.In == host {
		return cmp.Or(op.stepBegan(soakStep), a.in.Now)
	}
	for _, op := range a.history {
		if op.In == host {
			at = cmp.Or(op.stepBegan(soakStep), op.Ended)
		}
	}
	return at
}
