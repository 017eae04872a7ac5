package life

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// status has the fields of `suffrage status -o json` that every release prints.
type status struct {
	Mode, Leader   string
	Voters, Target int
	Quorum         struct {
		State  string
		Silent []struct{ Voter string }
	}
	Controller *struct{ Host string }
	Authority  struct{ Host string }
	Request    *struct{}
	Downtime   *struct{ Host string }
	Backups    []struct {
		Host   string
		Places []string
	}
	Hosts []struct {
		Host, Role string
		Agent      bool
		Mark       struct{ Eligible, Pinned, Witness *struct{ Value bool } }
	}
	Decision struct {
		Kind      string
		Plan      *struct{}
		Operation *struct{ ID string }
		Refusals  []struct{ Code string }
		Warnings  []string
		// Older releases lack this one.
		K3sProblems []k3sProblem `json:"k3s_problems"`
	}
}

type k3sProblem struct{ Host, Code string }

// ask runs a command that prints JSON.
func ask[T any](h *host, command string) (answer T, err error) {
	out, err := h.sh("exec suffrage " + command + " -o json")
	if err == nil {
		err = json.Unmarshal([]byte(out), &answer)
	}
	return answer, err
}

// listSpreads is the time in which every host learns of one that has joined.
const listSpreads = 20 * time.Second

// look reads the status on a voter, and learns from it which hosts the fleet has removed.
func (l *life) look() (status, error) {
	s, err := ask[status](l.desk(), "status")
	if err != nil {
		return s, err
	}
	l.status = s
	for _, h := range l.hosts {
		if s.role(h.Name()) == "" && s.Quorum.State == "safe" && time.Since(l.lastJoin) > listSpreads {
			h.member.Store(false)
		}
	}
	return s, nil
}

// role returns voter, learner, standby, unknown, or nothing for a host that is not listed.
func (s status) role(host string) string {
	for _, h := range s.Hosts {
		if h.Host == host {
			return strings.Replace(h.Role, "leader", "voter", 1)
		}
	}
	return ""
}

// busy returns what the controller is still working on.
func (s status) busy() string {
	switch {
	case s.Decision.Operation != nil:
		return "operation " + s.Decision.Operation.ID + " is open"
	case s.Request != nil:
		return "a request is open"
	}
	if i := slices.IndexFunc(s.Decision.Warnings, func(w string) bool { return strings.HasSuffix(w, "suffrage rollout status") }); i >= 0 {
		return s.Decision.Warnings[i]
	}
	return ""
}

// trouble returns why the fleet is not healthy.
func (s status) trouble() string {
	switch {
	case s.Quorum.State != "safe":
		return "the quorum is " + s.Quorum.State
	case len(s.Quorum.Silent) > 0:
		return "voter " + s.Quorum.Silent[0].Voter + " does not answer"
	case s.Controller == nil:
		return "no controller leads"
	case !slices.Contains(modes, s.Mode):
		return "the mode is " + s.Mode
	case s.busy() != "":
		return s.busy()
	case s.Voters != s.Target:
		return fmt.Sprintf("%d hosts vote, and the target is %d", s.Voters, s.Target)
	case s.Downtime != nil:
		return s.Downtime.Host + " is in maintenance"
	}
	for _, h := range s.Hosts {
		if !h.Agent {
			return "the agent of " + h.Host + " does not answer"
		}
	}
	return ""
}

// isChoice reports whether advice is for the owner to weigh. A fleet is healthy without it.
func isChoice(a hint) bool {
	return a.conditional || runs(a.line, readOnly...) || runs(a.line, "mode", "swap", "lead", "target", "regrade", "db defrag", "snapshot",
		"host invite", "host eligible", "host ineligible", "host pin", "host unpin", "host witness", "host unwitness")
}

// survey returns the trouble that status shows on any host, and its advice there.
func (l *life) survey() (trouble string, hints []hint) {
	clear(l.surveyed)
	s, err := l.look()
	if trouble = s.trouble(); err != nil {
		trouble = err.Error()
	}
	hosts := []*host{l.desk()}
	for _, h := range l.hosts {
		if h != hosts[0] && h.member.Load() {
			hosts = append(hosts, h)
		}
	}
	if trouble != "" {
		hosts = hosts[:1]
	}
	for i, r := range onEach(hosts, l.printStatus) {
		h := hosts[i]
		l.surveyed[h] = r
		hints = slices.DeleteFunc(hintsOf(h, r.printed), func(a hint) bool { return !l.applies(a) })
		due := slices.IndexFunc(hints, func(a hint) bool { return !isChoice(a) })
		switch first, _, _ := strings.Cut(r.printed, "\n"); {
		case trouble != "":
		case !strings.HasPrefix(first, "healthy"):
			trouble = h.Name() + " says: " + first
		case due >= 0:
			trouble = h.Name() + " asks for: " + hints[due].line
		}
		if trouble != "" {
			return trouble, hints
		}
	}
	return "", nil
}

const (
	// The owner waits selfRepair before following advice, or whileBusy if the controller is at work.
	selfRepair, whileBusy = 12 * time.Second, time.Minute
	// Without advice that is left to try, the same trouble may last noAdvice.
	noAdvice        = 90 * time.Second
	recoveryTimeout = 8 * time.Minute
)

// recover leads the fleet back to health with nothing but the advice of status, errors and notifications. It returns
// the commands that this took. The fleet gets some time to repair itself first.
func (l *life) recover(selfRepair time.Duration) (typed []string) {
	tried := map[advice]int{}
	began, since, previous := time.Now(), time.Now(), ""
	for ; ; pauseSince(since) {
		trouble, hints := l.survey()
		if trouble == "" {
			return typed
		}
		if trouble != previous {
			l.note("waiting: %s", trouble)
			since, previous = time.Now(), trouble
		}
		wait := selfRepair
		if strings.Contains(trouble, " asks for: ") {
			wait = selfRepair / 2
		} else if l.status.busy() != "" {
			wait = whileBusy
		}
		hints = slices.Concat(hints, l.hints, hintsOf(nil, l.inbox.text()))
		waited, tries := time.Since(since), 2
		if waited > noAdvice { // this outlasts a cooldown that has refused the advice
			tries++
		}
		hints = slices.DeleteFunc(hints, func(a hint) bool { return !l.applies(a) || tried[a.advice] >= tries })
		switch {
		case len(hints) == 0 && waited > noAdvice || time.Since(began) > recoveryTimeout:
			l.checkTruth(l.desk())
			l.giveUp(adviceWorks, "no printed advice leads out of this: %s; typed: %q", trouble, typed)
		case len(hints) > 0 && waited > wait:
			rank := func(a hint) int {
				if isChoice(a) {
					return 2*tried[a.advice] + 1
				}
				return 2 * tried[a.advice]
			}
			a := slices.MinFunc(hints, func(a, b hint) int { return rank(a) - rank(b) })
			tried[a.advice]++
			l.hints = append(l.follow(a), l.hints...)
			if !runs(a.line, readOnly...) {
				typed, since = append(typed, a.line), time.Now()
			}
		}
	}
}

// awaitIdle waits until the controller has ended its work. It leaves one that is stuck to the recovery.
func (l *life) awaitIdle() error {
	for began := time.Now(); ; pauseSince(began) {
		s, err := l.look()
		if err == nil {
			err = failIf(s.busy() != "" || s.Leader == "", "the fleet is busy: %s", s.busy())
		}
		if err == nil || time.Since(began) > 2*whileBusy {
			return err
		}
	}
}
