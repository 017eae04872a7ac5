package incident

import (
	"maps"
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
	// slowAnswer is the time from which a request counts as trouble. etcd warns from 100 ms on, which healthy servers reach.
	slowAnswer = time.Second
	// lateAnswer is the time from which many requests count.
	lateAnswer = 500 * time.Millisecond
)

// Options say whose log it is.
type Options struct {
	// Unit is the name of its systemd unit.
	Unit string
	// Now is when the reading began.
	Now time.Time
	// Boot is the ID of the host's present boot, if it is known.
	Boot string
	// Device is the one below the datastore, if it is known.
	Device string
	// Hide removes the host's own secrets from a text. It may be nil. What looks like a secret is hidden anyway.
	Hide func(string) string
}

// Source is who has written a line.
type Source int

// The sources. Unknown may be any of the others.
const (
	Unknown Source = iota
	Systemd
	Process
	Kernel
)

// Line is one line of the unit's processes, of systemd about the unit, or of the kernel.
type Line struct {
	// Boot is the ID of the boot in which it was written, if the log tells.
	Boot string
	At   time.Time
	From Source
	Text string
	// Uptime is the time since the boot, if the log tells. IsError is true for the priority "err" and worse ones.
	Uptime  time.Duration
	IsError bool
}

// Reader collects what the lines of a log show. It takes the lines of each boot newest first, and the boots in any order.
type Reader struct {
	options    Options
	unitPrefix string

	boots  map[string]*boot
	signs  int
	oldest time.Time
	isFull bool

	// newestError is not among the signs, because some errors repeat every few seconds for days.
	newestError sign
	requests    map[string]*SlowRequests
}

// NewReader returns a reader that has seen no line.
func NewReader(o Options) *Reader {
	return &Reader{
		options:    o,
		unitPrefix: strings.TrimSuffix(o.Unit, ".service") + ".service: ",
		boots:      map[string]*boot{},
		requests:   map[string]*SlowRequests{},
	}
}

// ReadText reads a log without times, whose oldest line comes first. All its lines count as written now.
func ReadText(o Options, log string) Past {
	r := NewReader(o)
	for _, line := range slices.Backward(strings.Split(log, "\n")) {
		r.Add(Line{At: o.Now, Text: line})
	}
	return r.Past()
}

// Add reads one line. It returns false if the reader is full.
func (r *Reader) Add(l Line) bool {
	if r.signs+len(r.boots) >= maxSigns {
		r.isFull = true
		return false
	}
	if r.oldest.IsZero() || l.At.Before(r.oldest) {
		r.oldest = l.At
	}

	b := r.boots[l.Boot]
	if b == nil {
		b = newBoot(l.Boot, l.At, r.makeSafe)
		r.boots[l.Boot] = b
	}
	b.hasRun = b.hasRun || l.From == Process

	s, said := r.parse(l)
	s.at, s.oldestAt, s.count, s.total = l.At, l.At, 1, s.longest
	isError := s.kind == otherError || s.kind == Timeouts && s.text != ""
	if isError && s.at.After(r.newestError.at) {
		r.newestError = s
	}
	if s.kind == otherError || s.kind == SlowAnswers && s.longest < lateAnswer {
		s.kind = ""
	}

	if b.add(s, said) {
		r.signs++
	}
	return true
}

// makeSafe returns a short line without secrets, which shares no memory with the log's line.
func (r *Reader) makeSafe(s string) string {
	if s == "" {
		return ""
	}

	// Some errors begin with their cause, and a chain of errors ends with it.
	return strings.Clone(text.CutMiddle(redact.LogLine(s, r.options.Hide), maxReason/2, maxReason))
}

// Past returns what the lines have shown. Add no line after it.
func (r *Reader) Past() Past {
	boots := r.listBoots()
	for _, b := range boots {
		b.finishQuotes(func(*quoter) bool { return true })
	}

	t := follow(boots, r.options)
	p := Past{Incidents: t.newestIncidents(), Since: r.oldest, Partial: r.isFull, PowerCut: t.findPowerCut()}
	p.SlowRequests, p.Slowness = r.slowestRequests(), t.slowness
	if !r.oldest.IsZero() {
		p.Covers = r.options.Now.Sub(r.oldest)
	}

	last := t.lastError
	if last.text == "" && t.isStarting && r.newestError.at.After(t.startedAt) {
		last.text, last.at = r.makeSafe(r.newestError.text), r.newestError.at
	}
	p.LastError, p.LastErrorAt, p.LastCause, p.LastQuote = last.text, last.at, last.shows.cause(), last.quote.orNil()
	if len(boots) == 0 {
		return p
	}

	// The words of a start that lasts matter more than those of the exit before it.
	end := boots[len(boots)-1].end
	isLongStart := t.isStarting && !t.isDown && end.at.Sub(last.at) > quoteTime
	if last.kind != Exit || isLongStart {
		p.LastQuote = end.quote.orNil()
	}
	return p
}

// listBoots returns the boots, oldest first. The present boot comes last, even if its clock is behind.
func (r *Reader) listBoots() []*boot {
	return slices.SortedFunc(maps.Values(r.boots), func(a, b *boot) int {
		switch {
		case a.id == r.options.Boot:
			return 1
		case b.id == r.options.Boot:
			return -1
		case a.end.at.Equal(b.end.at):
			return strings.Compare(a.id, b.id)
		}
		return a.end.at.Compare(b.end.at)
	})
}
