package cause

import (
	"fmt"
	"slices"
	"time"

	"suffrage/internal/rules/incident"
)

// This file has the findings for which the journal or K3s's readiness is the evidence.

const (
	// manyCrashes of the host, the last one within crashesLast, mean that the next one is likely.
	manyCrashes = 3
	crashesLast = 30 * time.Minute
	// A complaint lasts if it has gone on for lastingComplaint, and has come again within complaintGap. The kernel repeats its line about
	// a task that hangs every two minutes.
	lastingComplaint = time.Minute
	complaintGap     = 150 * time.Second
)

// showsCause reports whether K3s's last error names a cause that may last. An old one may have been repaired.
func (s *Server) showsCause(period Millis) bool {
	return s.LastCause.row().HasErrors() && s.Now.Sub(s.LastErrorAt) <= incident.Recent+period.Duration()
}

// judgeLastError finds the cause that the log gives for a K3s that is down or not ready. found has the other findings.
func (e Evidence) judgeLastError(found []Finding) *Finding {
	s := e.Server
	if s == nil || !s.showsCause(e.Period) {
		return nil
	}

	// A measurement says more.
	isKnown := slices.ContainsFunc(found, func(f Finding) bool { return f.Host == s.Name && f.Cause == s.LastCause })
	start := e.judgeStart()
	isLongStart := start != nil && start.Cause != Unknown
	hasTrouble := e.judgeUnit() != nil || e.voter(s.Name).Unready != nil || isLongStart
	if isKnown || !hasTrouble {
		return nil
	}

	return newFinding(s.Name, s.LastCause, 0, fmt.Sprintf("K3s's log shows that, last at %s.", incident.FormatTime(s.LastErrorAt, s.Now)))
}

// judgeCrashes finds a host that keeps going down.
func (e Evidence) judgeCrashes() *Finding {
	if e.Past == nil {
		return nil
	}

	s := e.Server
	for _, i := range e.Past.Incidents {
		if i.Kind == incident.HostDown && i.Count >= manyCrashes && s.Now.Sub(i.Until) <= crashesLast {
			return newFinding(s.Name, HostDown, 0, i.Describe("K3s", s.Now)).telling(i.Kind)
		}
	}
	return nil
}

// judgeComplaints finds trouble of which the API server or the kernel still complains. One complaint is only an incident.
func (e Evidence) judgeComplaints(v Voter) *Finding {
	s := e.serverOf(v)
	if s == nil || e.Past == nil {
		return nil
	}

	for _, i := range e.Past.Incidents {
		if i.Until.Sub(i.Time) < lastingComplaint || s.Now.Sub(i.Until) > complaintGap+e.Period.Duration() {
			continue
		}

		switch evidence := i.Describe("K3s", s.Now); i.Kind {
		case incident.Timeouts, incident.SlowAPI:
			return newUnknown(v.Name, "K3s's API server is slow on "+v.Name+".", 0, evidence).
				withRemedy(e.adviseOnLog(v.Name, "To see which requests are slow, run")).telling(i.Kind)
		case incident.KernelTrouble:
			return newUnknown(v.Name, v.Name+"'s kernel keeps reporting trouble.", 0, evidence).
				withRemedy(i.Remedy(v.Name, e.Unit)).telling(i.Kind)
		}
	}
	return nil
}

// countRecentExits returns those of the newest incident, if it is recent and K3s has not been ready since.
func (e Evidence) countRecentExits() int {
	s := e.Server
	if e.Past == nil || s.LastError == "" {
		return 0
	}

	for _, i := range e.Past.Incidents {
		if i.Kind == incident.Exit && s.Now.Sub(i.Until) <= incident.Recent+e.Period.Duration() {
			return i.Count
		}
	}
	return 0
}

// judgeStart finds a K3s that runs, and is not ready. A process that lives is not enough, and neither is an etcd that serves.
func (e Evidence) judgeStart() *Finding {
	s, v := e.Server, e.voter(e.Server.Name)

	// The findings about its unit and its etcd say more.
	if e.judgeUnit() != nil || v.Unready != nil || v.Silent {
		return nil
	}

	// A short run can fall between two exits of a crash loop.
	isLong := s.Starting.Duration() >= incident.LongStart
	switch exits := e.countRecentExits(); {
	case exits > 1 && !isLong:
		return e.describeK3s(Restarts, "K3s keeps restarting on %s.", "It has not been ready since its last exit.").withRemedy(e.adviseOnExit())
	case exits > 0 && !isLong:
		return e.describeK3s(Restarts, "K3s has exited on %s.", "It has not been ready since.").withRemedy(e.adviseOnExit())
	case s.Starting == 0 && s.APIError == "":
		return nil
	case s.Starting == 0:
		return newFinding(s.Name, NotReady, 0, fmt.Sprintf("Its API server fails the check for readiness: %s.", s.APIError), s.quoteLog()).
			withRemedy(e.adviseOnLog(s.Name, "To see why, run"))
	}

	lasted := fmt.Sprintf("It has been starting for %s.", s.Starting)
	if !isLong {
		return newUnknown(s.Name, "K3s is still starting on "+s.Name+".", 0, lasted, s.quoteLog()).
			withRemedy(e.adviseOnLog(s.Name, "A start can take some minutes. To follow it, run"))
	}
	return newFinding(s.Name, NotReady, 0, lasted, s.quoteLog()).
		withRemedy(e.adviseOnLog(s.Name, "To see what it waits for, run")).telling(incident.SlowStart)
}

// quoteLog returns K3s's own words about why it has exited or is not ready.
func (s *Server) quoteLog() string {
	if s == nil {
		return ""
	}
	if s.LastError == "" {
		return incident.DescribeLog("", s.Quote)
	}
	return joinSentences(s.describeLastError(), s.Quote.Without(s.LastError).Describe("The log also says"))
}
