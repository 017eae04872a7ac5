package incident

import (
	"slices"
	"time"
)

// sameSign is the time within which warnings of one kind become one sign.
const sameSign = 10 * time.Second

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
	if !seen || !comesInFloods(s.kind) || s.at.Sub(b.signs[i].at).Abs() >= sameSign {
		return false
	}

	last := &b.signs[i]
	last.count++
	last.total += s.total
	last.longest = max(last.longest, s.longest)
	return true
}

// comesInFloods reports whether a log can have many lines of that kind in a second.
func comesInFloods(k Kind) bool {
	return k == SlowAnswers || k != OutOfMemory && k.cause().row().HasErrors()
}

func isAboutLife(k Kind) bool {
	return slices.Contains([]Kind{starting, ready, stopping, stopped, restarting, ended, fatal}, k)
}

// needsQuote reports whether a sign can end a trouble that has no known cause.
func (b *boot) needsQuote(k Kind) bool {
	hasOne := slices.ContainsFunc(b.quoters, func(q *quoter) bool { return q.kind == k })
	return !hasOne && slices.Contains([]Kind{fatal, ended, restarting, ready, stopped, SlowAnswers, NoLeader, leaderFound}, k)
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
	slices.Reverse(signs)
	slices.SortStableFunc(signs, func(a, b sign) int { return a.at.Compare(b.at) })
	return signs
}
