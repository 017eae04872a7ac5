package incident

import (
	"cmp"
	"slices"
	"time"

	"suffrage/internal/rules/catalog"
)

const (
	// justBefore is how long before an exit a sign can explain it. The Leases of K3s's components last for 15 to 45 seconds.
	justBefore = time.Minute
	// slowExit is more than the kernel needs to end a large process on a busy host.
	slowExit = 5 * time.Second
)

// death collects the lines with which a process ends.
type death struct {
	// first and last are the times of those lines.
	first, last time.Time
	// reason is the first fatal line. The later ones only say that something was canceled.
	reason sign
	// status and result are systemd's. A unit that has had no process has only a result.
	status, result string
	// quote is that of the first line.
	quote *Quote
	// isFailure is false after an exit with status 0, unless systemd has restarted the unit.
	isFailure bool
}

func (t *timeline) noteDeath(s sign) {
	if t.isStopping {
		return
	}

	d := cmp.Or(t.death, &death{first: s.at, quote: s.quote.orNil()})
	t.death = d

	d.last = s.at
	d.isFailure = d.isFailure || s.text != ""
	switch {
	case s.kind == ended && isResult(s.text):
		d.result = s.text
	case s.kind == ended:
		d.status = cmp.Or(d.status, s.text)
	case s.kind == fatal && d.reason.kind == "":
		d.reason = s
	}
}

// noteRestart records the exit before an automatic restart, also if no line has told of that exit.
func (t *timeline) noteRestart(s sign) {
	t.isStopping = false
	if t.death == nil && t.hasExited {
		return
	}

	if t.death == nil {
		t.noteDeath(s)
	}
	t.death.isFailure = true
	t.recordExit()
}

// recordExit makes an incident of the process's end, if that was a failure.
func (t *timeline) recordExit() {
	d := t.death
	t.death = nil
	if d == nil || !d.isFailure {
		return
	}

	exit := t.findTroubleBefore(d)
	exit.Kind, exit.Time, exit.Until, exit.Count = Exit, d.first, d.first, 1
	exit.Reason, exit.Quote = cmp.Or(d.reason.text, d.status, d.result), d.quote

	// K3s also writes to other disks than the datastore's.
	if d.reason.shows == "" || d.reason.isEtcds {
		exit.Device = t.deviceOf(exit.After)
	}

	t.record(exit)
	t.endLeaderless(d.first)

	// The next process starts afresh.
	t.troubles, t.hasExited, t.unreadySince = nil, true, time.Time{}
	t.upheavals = append(t.upheavals, d.first)
	t.lastError = sign{kind: Exit, at: d.first, shows: exit.After, text: exit.Reason, quote: exit.Quote}
}

// findTroubleBefore returns an incident with the trouble that explains an exit best, and its figures.
func (t *timeline) findTroubleBefore(d *death) Incident {
	if d.reason.shows != "" {
		return Incident{After: d.reason.shows}
	}
	if !followsFromSlowness.MatchString(d.reason.text) {
		return Incident{}
	}

	for _, kind := range listFatalTroubles() {
		if t.sumUp(kind, d).count > 0 {
			return Incident{After: kind}
		}
	}

	// Slowness makes K3s give up, but sends it no signal.
	if d.reason.text == "" && wasKilled.MatchString(d.status) {
		return Incident{}
	}

	// A disk that stalls can cost the leader, but a lost leader stalls no disk.
	if fsyncs := t.sumUp(SlowFsync, d); fsyncs.total >= longFsync {
		return Incident{After: SlowFsync, Seconds: fsyncs.longest.Seconds()}
	}

	// K3s exits at once when it has lost a Lease. An fsync that outlasts it gets no line, but the kernel waits for it.
	if took := d.last.Sub(d.first); took >= slowExit && lostLease.MatchString(d.reason.text) {
		return Incident{After: SlowExit, Seconds: took.Seconds()}
	}

	if t.leaderless != nil && !t.leaderless.Time.After(d.first) {
		return Incident{After: NoLeader, Peers: t.leaderless.Peers}
	}
	if answers := t.sumUp(SlowAnswers, d); answers.longest >= slowAnswer {
		return Incident{After: SlowAnswers, Seconds: answers.longest.Seconds()}
	}
	return Incident{}
}

// listFatalTroubles returns the kinds of which one sign explains an exit, the likeliest first.
func listFatalTroubles() []Kind {
	kinds := []Kind{OutOfMemory, Sleep, DiskError}
	for _, row := range catalog.Table {
		if kind := kindOf(row.Name); row.HasErrors() && !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// sumUp adds the signs of one kind from just before a death. etcd logs a slow fsync only when it returns, which can be after K3s's
// last words.
func (t *timeline) sumUp(kind Kind, d *death) (sum sign) {
	for _, s := range slices.Backward(t.troubles) {
		if d.first.Sub(s.at) > justBefore {
			break
		}
		if s.kind == kind && !s.at.After(d.last.Add(stopDelay)) {
			sum.count += s.count
			sum.total += s.total
			sum.longest = max(sum.longest, s.longest)
		}
	}
	return sum
}
