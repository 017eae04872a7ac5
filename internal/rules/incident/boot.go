package incident

import (
	"slices"
	"time"
)

const (
	// sameSign is the time within which warnings of one kind become one sign.
	sameSign = 10 * time.Second
	// sameComplaint is that time for the kinds that can go on for days.
	sameComplaint = time.Minute
	// sameMoment is the time within which the API server's lines count once. One client that goes away causes many.
	sameMoment = 5 * time.Second
)

// boot collects the signs of one boot of the host, newest first.
type boot struct {
	id    string
	signs []sign
	// lastOf has the index of the last sign of each kind.
	lastOf map[Kind]int
	// end has the time of its newest line, and the quote up to it.
	end sign
	// hasRun is true if a process of the unit has logged a line.
	hasRun bool
	// quoters are those that still take lines.
	quoters  []*quoter
	makeSafe func(string) string
}

func newBoot(id string, end time.Time, makeSafe func(string) string) *boot {
	b := &boot{id: id, lastOf: map[Kind]int{}, makeSafe: makeSafe}
	b.end = sign{at: end, quote: b.beginQuote("", end)}
	return b
}

// add takes what a line shows and says. It reports whether the boot has one more sign.
func (b *boot) add(s sign, said remark) bool {
	if s.at.After(b.end.at) {
		b.end.at = s.at
	}

	// A quote is about one process.
	b.finishQuotes(func(q *quoter) bool { return isAboutLife(s.kind) || !q.reaches(s.at) })

	isNew := s.kind != "" && !b.joinFlood(s)
	if isNew {
		if b.needsQuote(s.kind) {
			s.quote = b.beginQuote(s.kind, s.at)
		}
		s.text = b.makeSafe(s.text)
		b.lastOf[s.kind] = len(b.signs)
		b.signs = append(b.signs, s)
	}

	for _, q := range b.quoters {
		q.add(said)
	}
	return isNew
}

// joinFlood counts a sign as a repeat of the last one, if it is one.
func (b *boot) joinFlood(s sign) bool {
	i, seen := b.lastOf[s.kind]
	if !seen || s.at.Sub(b.signs[i].at).Abs() >= floodTime(s.kind) {
		return false
	}

	last := &b.signs[i]
	last.longest = max(last.longest, s.longest)
	if !isAboutAPI(s.kind) || last.oldestAt.Sub(s.at) >= sameMoment {
		last.oldestAt, last.oldestText = s.at, s.text
		last.count++
		last.total += s.total
	}
	return true
}

// floodTime returns the time within which lines of a kind become one sign. It is 0 unless a log can have many of them in a second.
func floodTime(k Kind) time.Duration {
	switch {
	case isAboutAPI(k), k == KernelTrouble:
		return sameComplaint
	case k == SlowAnswers, k != OutOfMemory && k.cause().row().HasErrors():
		return sameSign
	}
	return 0
}

func isAboutLife(k Kind) bool {
	return slices.Contains([]Kind{starting, ready, stopping, stopped, restarting, ended, fatal}, k)
}

// needsQuote reports whether a sign can end a trouble that has no known cause.
func (b *boot) needsQuote(k Kind) bool {
	hasOne := slices.ContainsFunc(b.quoters, func(q *quoter) bool { return q.kind == k })
	return !hasOne && slices.Contains([]Kind{fatal, ended, restarting, ready, stopped, SlowAnswers, Timeouts, NoLeader, leaderFound}, k)
}

// beginQuote returns a quote that stays empty until finishQuotes.
func (b *boot) beginQuote(k Kind, at time.Time) *Quote {
	q := newQuoter(k, at)
	b.quoters = append(b.quoters, q)
	return q.quote
}

func (b *boot) finishQuotes(isComplete func(*quoter) bool) {
	b.quoters = slices.DeleteFunc(b.quoters, func(q *quoter) bool {
		if !isComplete(q) {
			return false
		}
		q.finish(b.makeSafe)
		return true
	})
}

// listSigns returns them oldest first. Lines with the same time keep the order in which they were written.
func (b *boot) listSigns() []sign {
	signs := slices.Clone(b.signs)
	for i := range signs {
		signs[i].oldestText = b.makeSafe(signs[i].oldestText)
	}
	slices.Reverse(signs)
	slices.SortStableFunc(signs, func(a, b sign) int { return a.at.Compare(b.at) })
	return signs
}
