package journal

import (
	"strings"
	"time"

	"suffrage/internal/rules/incident"
	"suffrage/probes"
)

// reading dates the entries of one or more runs of journalctl, and passes them to the reader.
type reading struct {
	reader *incident.Reader
	since  time.Time
	boots  map[string]*bootProgress
	// hasUnit is true once a line was not the kernel's.
	hasUnit, isFull bool
}

// bootProgress is how far back a boot has been read.
type bootProgress struct {
	clock  bootClock
	cursor string
	// isDone is true once a line was too old.
	isDone bool
}

func newReading(q Query, since time.Time) *reading {
	o := incident.Options{Unit: q.Unit, Now: time.Now(), Boot: readBootID(), Device: q.Device, Hide: q.Hide}
	return &reading{reader: incident.NewReader(o), since: since, boots: map[string]*bootProgress{}}
}

// readBootID returns the present boot as the journal names it, or "".
func readBootID() string {
	id, _ := probes.ReadBootID("/") // without it, the boot with the newest line counts
	return strings.ReplaceAll(id, "-", "")
}

// take returns false at a line that is too old, and if the reader is full.
func (r *reading) take(e entry) bool {
	b := r.boots[e.Boot]
	if b == nil {
		b = &bootProgress{}
		r.boots[e.Boot] = b
	}

	at := b.clock.date(e, time.Now())
	b.cursor, b.isDone = e.Cursor, at.Before(r.since)
	if b.isDone {
		return false
	}

	r.hasUnit = r.hasUnit || e.source() != incident.Kernel
	r.isFull = !r.reader.Add(incident.Line{
		Boot: e.Boot, At: at, From: e.source(), Text: e.Message, Uptime: time.Duration(e.Uptime) * time.Microsecond, IsError: e.isError(),
	})
	return !r.isFull
}
