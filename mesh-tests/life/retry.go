package life

import (
	"fmt"
	"regexp"
	"time"
)

// retry has a swap undone, and then tries it again.
func (l *life) retry(a args) {
	out, in := a.hosts[0].Name(), a.hosts[1].Name()
	l.do(l.desk(), "suffrage host eligible "+out)
	l.do(l.desk(), "suffrage host eligible "+in)
	l.inActiveMode(func() {
		id := l.failSwap(out, in)
		if id == "" {
			l.skip("the swap was not undone, so there is nothing to retry")
			return
		}
		l.do(l.desk(), "suffrage clear-quarantine "+in)
		l.command(l.desk(), "suffrage operations retry "+id+" --yes")
	})
}

// undoneRow matches an undone operation in the output of operations list.
var undoneRow = regexp.MustCompile(`(?m)^(\S+) +undone `)

// beginSwap asks for a swap, and returns as soon as the new member runs. It reports false if the swap was refused
// or was too quick.
func (l *life) beginSwap(out, in string) bool {
	disturbance, refusal := l.disturbance, l.refusal // these are for the step's own command
	l.disturbance, l.refusal = &Step{At: 2, Then: Action{Kind: ctrlC}}, ""
	desk, line := l.desk(), fmt.Sprintf("suffrage swap %s %s --yes", out, in)
	swap := l.insist(desk, line, true)
	l.disturbance, l.refusal = disturbance, refusal
	if !swap.interrupted {
		if !swap.ok() {
			l.judgeFailure(desk, line, swap)
		}
		return false
	}
	for began := time.Now(); !l.host(in).Listens(peerPort) && time.Since(began) < patience; {
		time.Sleep(lookPause) // the swap takes only seconds from here
	}
	return true
}

// failSwap begins a swap, and marks its new voter ineligible until the swap has ended. It returns the ID of
// the undone operation, or "" if the swap was refused or was too quick.
func (l *life) failSwap(out, in string) string {
	if !l.beginSwap(out, in) {
		return ""
	}
	l.do(l.desk(), "suffrage host ineligible "+in)
	if l.awaitIdle() != nil {
		l.recover(selfRepair)
	}
	l.do(l.desk(), "suffrage host eligible "+in)
	if row := undoneRow.FindStringSubmatch(l.do(l.desk(), "suffrage operations list --last 1").printed); row != nil {
		return row[1]
	}
	return ""
}
