package life

import (
	"fmt"
	"regexp"
	"strings"
)

// Whether a step was carried out, and what it means if it was not.

var (
	// guardWords are in the error of a command that a guard has refused. The exit code is the same for all errors.
	guardWords = regexp.MustCompile(strings.Join([]string{
		`nothing was (changed|requested|begun|done):`,
		`nothing was begun, because not every host can do it`,
		`(was|were) refused(, and nothing was changed| or cancelled)`,
		`the fleet cannot do without`,
		`to leave its pods there, add --no-drain`,
		`the leader was not moved to`,
		`is open( and changes \S+)?: wait until it has ended`,
		`ends its downtime itself`,
		`another command is changing this host`,
		`move its vote away first`,
		`so it leaves last`,
		`keeps its data in the fleet's etcd, and would lose them`,
		`has no copy of the CA|no host has a copy of the CA`,
		`no rollout is running`,
		`A new CA ends all invitations`,
	}, "|"))
	// waitWords are in the report of a command that waits for a guard.
	waitWords = regexp.MustCompile(`\b(waits|waiting)\b|[a-z]\(h\d\): `)
)

// errorOf returns the error that a command has ended with, on one line. It leaves out the reports before it.
func errorOf(printed string) string {
	at := strings.LastIndex("\n"+printed, "\nsuffrage: ")
	if at < 0 {
		return ""
	}
	return oneLine(printed[at:])
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// isRefusal reports whether a guard has refused the command.
func (r result) isRefusal() bool { return r.code == 1 && guardWords.MatchString(errorOf(r.printed)) }

// isRefusalWith is isRefusal for a refusal that has these words.
func (r result) isRefusalWith(words string) bool {
	return r.isRefusal() && strings.Contains(oneLine(r.printed), words)
}

// blames reports whether the command's error names a host, by its name or its address.
func (r result) blames(name, address string) bool {
	return r.code == 1 && regexp.MustCompile(`\b(`+name+`|`+regexp.QuoteMeta(address)+`)\b`).MatchString(errorOf(r.printed))
}

// judgeFailure judges a command that has failed although nothing disturbed it. A drawn life allows a guard's refusal,
// and an error about the host that the test has switched off.
func (l *life) judgeFailure(h *host, line string, r result) {
	what := fmt.Sprintf("on %s: %s: %s", h.Name(), line, lastLines(r.printed, 4))
	if r.isRefusal() || l.away != nil && r.blames(l.away.Name(), l.away.Address()) {
		l.miss("refused %s", what)
		return
	}
	l.fail("a command fails with exit code %d, and no guard has refused it: %s", r.code, what)
}

// judgeHang judges a command that does not end. A drawn life allows it to wait for a guard.
func (l *life) judgeHang(h *host, line, printed string) {
	last := lastLines(printed, 4)
	if waitWords.MatchString(last) || l.away != nil && strings.Contains(last, l.away.Name()) {
		l.miss("on %s: %s keeps waiting: %s", h.Name(), line, last)
		return
	}
	l.fail("a command does not end, and names no guard that it waits for: on %s: %s: %s", h.Name(), line, last)
}

// skip notes why the present step, or the one beside it, cannot run.
func (l *life) skip(format string, args ...any) { l.miss("skipped: "+format, args...) }

// miss notes that the present step does not go as its line says. That fails a kept plan.
func (l *life) miss(format string, args ...any) {
	l.missed = true
	if l.plan.Drawn {
		l.note(format, args...)
	} else {
		l.fail("the plan was not carried out: "+format, args...)
	}
}
