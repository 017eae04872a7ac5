package notify

import (
	"cmp"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/event"
)

const (
	// maxEntries bounds a ledger, and with it the queue. Half of them may be open.
	maxEntries = 128
	// keepFor is how long an entry stays after its problem was last seen.
	keepFor = 7 * 24 * time.Hour
)

// Entry is the newest message about one problem or event.
type Entry struct {
	Kind  event.Kind `json:"kind"`
	Key   string     `json:"key,omitempty"`
	Title string     `json:"title"`
	Text  string     `json:"text,omitempty"`
	Next  string     `json:"next,omitempty"`
	// TextAdvice and NextAdvice have their commands as values, for the host that sends the message.
	TextAdvice advice.Text `json:"text_advice,omitempty"`
	NextAdvice advice.Text `json:"next_advice,omitempty"`
	// Began is zero for an event. Ended is zero while a problem lasts.
	Began time.Time `json:"began,omitzero"`
	Ended time.Time `json:"ended,omitzero"`
	// Repeats counts how often the problem came back, each time within a day.
	Repeats int `json:"repeats,omitempty"`
	// Version counts the messages before this one. Two hosts that note the same message give it the same Version.
	Version int `json:"version"`
	// Changed orders different versions, because a host that was away has missed some. It grows also if a clock is wrong.
	Changed time.Time `json:"changed"`
	// Seen is when a sender last had the entry open.
	Seen      time.Time `json:"seen"`
	Delivered bool      `json:"delivered,omitempty"`
	// Unconfirmed: its sender reached no other host, so the problem may be its own link.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

func (e Entry) id() event.ID { return event.ID{Kind: e.Kind, Key: e.Key} }

func (e Entry) isOpen() bool { return !e.Began.IsZero() && e.Ended.IsZero() }

// isDoubtful reports whether the message must not be sent once the other hosts answer again.
func (e Entry) isDoubtful() bool { return e.Unconfirmed && !e.Delivered }

func (e Entry) supersedes(other Entry) bool {
	switch {
	case e.Version != other.Version:
		return e.Changed.After(other.Changed)
	case e.Delivered != other.Delivered:
		return e.Delivered
	}
	return e.Seen.After(other.Seen)
}

// Ledger is what one URL was told or has yet to be told, oldest first. The undelivered entries are its queue.
type Ledger []Entry

func (l Ledger) find(id event.ID) *Entry {
	if i := slices.IndexFunc(l, func(e Entry) bool { return e.id() == id }); i >= 0 {
		return &l[i]
	}
	return nil
}

// put adds the next version of an entry to the queue.
func (l *Ledger) put(e Entry, now time.Time) {
	e.Changed, e.Seen, e.Delivered = now.UTC(), now.UTC(), false
	if old := l.find(e.id()); old != nil {
		if e.Version = old.Version + 1; !e.Changed.After(old.Changed) {
			e.Changed = old.Changed.Add(time.Millisecond)
		}
	}
	*l = append(slices.DeleteFunc(*l, func(old Entry) bool { return old.id() == e.id() }), e)
}

// merge takes over what is newer in another host's ledger.
func (l *Ledger) merge(other Ledger) {
	for _, e := range other[max(0, len(other)-maxEntries):] {
		switch own := l.find(e.id()); {
		case e.isDoubtful():
		case own == nil:
			*l = append(*l, e)
		case e.supersedes(*own):
			*own = e
		}
	}
}

// trim sorts the ledger and bounds it. Delivered entries go first, and open ones last.
func (l *Ledger) trim(now time.Time) {
	*l = slices.DeleteFunc(*l, func(e Entry) bool { return now.Sub(e.Seen) > keepFor })
	slices.SortFunc(*l, func(a, b Entry) int {
		return cmp.Or(a.Changed.Compare(b.Changed), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key))
	})
	for len(*l) > maxEntries {
		i := slices.IndexFunc(*l, func(e Entry) bool { return !e.isOpen() && e.Delivered })
		if i < 0 {
			i = max(0, slices.IndexFunc(*l, func(e Entry) bool { return !e.isOpen() }))
		}
		*l = slices.Delete(*l, i, i+1)
	}
}

// Queue returns the entries that wait for delivery. They are valid until the ledger changes.
func (l Ledger) Queue() (waiting []*Entry) {
	for i := range l {
		if !l[i].Delivered {
			waiting = append(waiting, &l[i])
		}
	}
	return waiting
}

func (l Ledger) countOpen() (n int) {
	for _, e := range l {
		if e.isOpen() {
			n++
		}
	}
	return n
}
