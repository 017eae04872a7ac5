package life

import (
	"slices"
	"strings"
	"time"
)

// patience is how long the owner repeats a command that is refused: for two windows, a cooldown and an expired Lease.
const patience = 90 * time.Second

// realK3sWait is the extra time for a real K3s's windows and cooldown. They are longer, because it needs more time to start.
const realK3sWait = 3 * time.Minute

// passingRefusals are words of refusals that end by themselves. The last are printed for one that has ended already.
var passingRefusals = []string{"cooldown", "not-held", "snapshot-due", "the log of the leading controller has the reason"}

// hint is advice, and the host that printed it.
type hint struct {
	advice
	from *host
}

func hintsOf(from *host, printed string) (hints []hint) {
	for _, a := range findAdvice(printed) {
		hints = append(hints, hint{a, from})
	}
	return hints
}

// enter types a line once, and confirms it if it asks.
func (l *life) enter(h *host, line string, step *Step) result {
	if runs(line, "init", "join") {
		l.writeSettings(h)
	}
	if runs(line, "rollout restart", "rollout reboot", "rollout run", "db defrag") {
		line += " --soak 0s"
	}
	l.noteIntent(line, false) // it takes effect before it ends
	r := l.terminal(h, line, step)
	if flag := findConfirmation(r.printed); flag != "" && !r.ok() && !r.interrupted {
		if r.disturbed {
			step = nil
		}
		r = l.terminal(h, line+flag, step)
	}
	l.noteIntent(line, r.ok())
	if commands := findQuotaCommands(r.printed); commands != "" && runs(line, "db repair") && !r.disturbed {
		l.raiseQuota(commands)
	}
	if !r.ok() {
		l.hints = append(hintsOf(h, r.printed), l.hints...)
	} else {
		l.hints = append(hintsOf(h, findFinalWarning(r.printed)), l.hints...)
	}
	return r
}

// insist types a line until it succeeds or is disturbed. It follows the advice of its errors. The step's own
// command may be disturbed, and its first refusal stands while a host is away or another step runs.
func (l *life) insist(h *host, line string, own bool) (r result) {
	followed := []string{line}
	began := time.Now()
	for deadline := began.Add(patience); ; pauseSince(began) {
		var step *Step
		if own && !l.isBeside {
			step = l.disturbance
		}
		l.awaitBoot(h)
		if r = l.enter(h, line, step); r.ok() || r.disturbed || own && (l.away != nil || l.isBeside) {
			return r
		}
		if own && l.refusal != "" { // the advice would lift it, but another refusal may have to pass first
			if r.isRefusalWith(l.refusal) || time.Now().After(deadline) {
				return r
			}
			continue
		}
		if strings.Contains(r.printed, "A new CA ends all invitations") { // the step gets a new line
			return r
		}
		if rest := findRest(r.printed); rest != "" && rest != line { // the command itself has nothing left to do
			return l.insist(h, rest, false)
		}
		if commands := findQuotaCommands(r.printed); commands != "" && !slices.Contains(followed, commands) { // enter has typed them
			followed, deadline = append(followed, commands), time.Now().Add(patience)
		}
		isNew := func(a hint) bool {
			return !slices.Contains(followed, a.line) && !a.conditional && l.applies(a) && !runs(a.line, readOnly...)
		}
		for hints := hintsOf(h, r.printed); slices.ContainsFunc(hints, isNew); {
			a := hints[slices.IndexFunc(hints, isNew)]
			followed = append(followed, a.line)
			hints, deadline = l.follow(a), time.Now().Add(patience)
		}
		waitsForK3s := l.lab.RealK3s && slices.ContainsFunc(passingRefusals, r.isRefusalWith) && time.Since(began) < realK3sWait+patience
		if time.Now().After(deadline) && !waitsForK3s {
			return r
		}
	}
}

// pauseSince pauses between two tries. Each runs a program, so they get rarer the longer the wait lasts.
func pauseSince(began time.Time) { time.Sleep(2*time.Second + min(time.Since(began)/4, 4*time.Second)) }

// do types a line that prepares a step or ends it.
func (l *life) do(h *host, line string) result {
	r := l.insist(h, line, false)
	if !r.ok() && !r.interrupted {
		l.judgeFailure(h, line, r)
	}
	return r
}

// command types the step's own command, which the plan may disturb.
func (l *life) command(h *host, line string) result {
	checkModes := l.watchMode()
	r := l.insist(h, line, true)
	checkModes()
	switch {
	case r.interrupted:
		l.awaitBoot(h)
		_, _ = l.look()            // it only learns which hosts the command has removed
		l.checkInterruptedIntent() // now, because the next command may put it right
	case r.ok():
	case !l.isBeside && l.refusal != "" && r.isRefusalWith(l.refusal):
		l.note("refused as the plan expects, on %s: %s", h.Name(), line)
		l.refusal = ""
	case r.disturbed: // the other step may make it fail. The advice then has to lead on
		l.note("failed beside the other step, on %s: %s: %s", h.Name(), line, lastLines(r.printed, 3))
	default:
		l.judgeFailure(h, line, r)
	}
	return r
}

// complete is command for a line whose help says to run it again after an interruption.
func (l *life) complete(h *host, line string) result {
	r := l.command(h, line)
	if r.disturbed && !r.ok() {
		return l.do(h, line)
	}
	return r
}

// need ends the life if a line has failed that the fleet cannot do without.
func (l *life) need(r result) result {
	if !r.ok() {
		l.giveUp(adviceWorks, "the command fails, also after its advice was followed: %s", lastLines(r.printed, 6))
	}
	return r
}

// applies reports whether the owner would type a command. Nobody gives up a host that will return.
func (l *life) applies(a hint) bool {
	if runs(a.line, "join", "host down", "status") || strings.Contains(a.line, "systemctl status") {
		return false // a join needs a machine, which only a step has. The others lead out of nothing
	}
	if !a.ifLost {
		return true
	}
	named := hostPattern.FindString(a.line)
	return named != "" && l.host(named) != nil && l.host(named).lost
}

// follow types advice where it says. It returns the further advice of an error, or of a command that only reports.
func (l *life) follow(a hint) (next []hint) {
	hosts := []*host{a.from}
	switch named := l.host(a.where); {
	case named != nil:
		hosts = []*host{named}
	case a.where == eachVoter:
		hosts = l.withRole("voter")
	case a.where == aVoter || a.from == nil:
		hosts = []*host{l.desk()}
	}
	for _, h := range hosts {
		r := l.enter(h, a.line, nil)
		l.note("as advised, on %s: %s: exit code %d", h.Name(), a.line, r.code)
		if !r.ok() || runs(a.line, readOnly...) {
			next = append(next, hintsOf(h, r.printed)...)
		}
	}
	return next
}

// desk returns the voter at which the owner types. It changes from step to step.
func (l *life) desk(except ...*host) *host {
	isExcepted := func(h *host) bool { return !h.usable() || slices.Contains(except, h) }
	for _, among := range [][]*host{*l.clients.voters.Load(), l.hosts} {
		if hosts := slices.DeleteFunc(slices.Clone(among), isExcepted); len(hosts) > 0 {
			slices.SortFunc(hosts, func(a, b *host) int { return strings.Compare(a.Name(), b.Name()) })
			return hosts[l.number%len(hosts)]
		}
	}
	return l.hosts[0]
}

// awaitBoot waits for a host that reboots.
func (l *life) awaitBoot(h *host) {
	if h != l.away {
		l.must(within(2*time.Minute, func() error { return failIf(!h.Running(), "%s does not come up", h.Name()) }))
	}
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return oneLine(strings.Join(lines[max(0, len(lines)-n):], " "))
}
