package incident

import (
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/redact"
	"suffrage/internal/base/text"
)

const (
	// maxSigns limits the memory. It lasts for a night of restarts every seven seconds.
	maxSigns = 40_000
	// maxIncidents keeps the newest.
	maxIncidents = 50
	// maxReason is in bytes.
	maxReason = 240
	// sameSign is the time within which warnings of one kind become one sign.
	sameSign = 10 * time.Second
	// slowAnswer is the time from which a request counts as trouble. etcd warns from 100 ms on, which healthy servers reach.
	slowAnswer = time.Second
)

// Options say whose log it is.
type Options struct {
	// Unit is the name of its systemd unit.
	Unit string
	// Now is when the reading began.
	Now time.Time
	// Device is the one below the datastore, if it is known.
	Device string
	// Hide removes the host's own secrets from a text. It may be nil. What looks like a secret is hidden anyway.
	Hide func(string) string
}

// Reader collects what the lines of a log show. It takes them newest first or oldest first.
type Reader struct {
	options    Options
	unitPrefix string

	signs []sign
	// lastOf has the index of the last sign of each kind.
	lastOf map[Kind]int
	// first and last are the times of the first and last line that were added.
	first, last time.Time
	oldest      time.Time
	isFull      bool

	// newestError is not among the signs, because some errors repeat every few seconds for days.
	newestError sign
	requests    map[string]*SlowRequests
}

// NewReader returns a reader that has seen no line.
func NewReader(o Options) *Reader {
	return &Reader{
		options:    o,
		unitPrefix: strings.TrimSuffix(o.Unit, ".service") + ".service: ",
		lastOf:     map[Kind]int{},
		requests:   map[string]*SlowRequests{},
	}
}

// Add reads one line of the unit, of systemd about the unit, or of the kernel. It returns false if the reader is full.
func (r *Reader) Add(at time.Time, line string) bool {
	if len(r.signs) >= maxSigns {
		r.isFull = true
		return false
	}

	if r.first.IsZero() {
		r.first, r.oldest = at, at
	}
	if at.Before(r.oldest) {
		r.oldest = at
	}
	r.last = at

	s := r.parse(at, line)
	s.at, s.count, s.total = at, 1, s.longest
	r.keep(s)
	return true
}

func (r *Reader) keep(s sign) {
	switch {
	case s.kind == "", s.kind == SlowAnswers && s.longest < slowAnswer:
		return
	case s.kind == otherError:
		if s.at.After(r.newestError.at) {
			r.newestError = s
		}
		return
	}

	if i, seen := r.lastOf[s.kind]; seen && comesInFloods(s.kind) {
		if last := &r.signs[i]; s.at.Sub(last.at).Abs() < sameSign {
			last.count++
			last.total += s.total
			last.longest = max(last.longest, s.longest)
			return
		}
	}

	s.text = r.makeSafe(s.text)
	r.lastOf[s.kind] = len(r.signs)
	r.signs = append(r.signs, s)
}

// comesInFloods reports whether a log can have many lines of that kind in a second.
func comesInFloods(k Kind) bool {
	return k == SlowAnswers || k != OutOfMemory && k.cause().row().HasErrors()
}

// makeSafe returns a short line without secrets, which shares no memory with the log's line.
func (r *Reader) makeSafe(s string) string {
	if s == "" {
		return ""
	}
	if r.options.Hide != nil {
		s = r.options.Hide(s)
	}
	s = strings.Join(strings.Fields(text.Line(s)), " ")

	// Some errors begin with their cause, and a chain of errors ends with it.
	return strings.Clone(text.CutMiddle(redact.Secrets(s), maxReason/2, maxReason))
}

// Past returns what the lines so far have shown.
func (r *Reader) Past() Past {
	// Lines with the same time keep the order in which they were written.
	signs := slices.Clone(r.signs)
	if r.last.Before(r.first) {
		slices.Reverse(signs)
	}
	slices.SortStableFunc(signs, func(a, b sign) int { return a.at.Compare(b.at) })

	t := follow(signs, r.options.Device)
	p := Past{Incidents: t.newestIncidents(), Since: r.oldest, Partial: r.isFull, SlowRequests: r.slowestRequests()}
	if !r.oldest.IsZero() {
		p.Covers = r.options.Now.Sub(r.oldest)
	}

	p.LastError, p.LastErrorAt = t.lastError.text, t.lastError.at
	if p.LastError == "" && t.isStarting && r.newestError.at.After(t.startedAt) {
		p.LastError, p.LastErrorAt = r.makeSafe(r.newestError.text), r.newestError.at
	}
	return p
}
