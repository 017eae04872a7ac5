package notify

import (
	"log/slog"
	"time"

	"suffrage/internal/rules/event"
)

// WriteLedger stores problems that have just begun, for the URL with this fingerprint.
func WriteLedger(file, fingerprint string, now time.Time, problems []event.Notice) {
	c := &channel{id: fingerprint}
	for _, p := range problems {
		e := newEntry(p)
		e.Began = now
		c.ledger.put(e, now)
	}

	n := New(Options{File: file, Log: slog.Default()})
	n.channels = []*channel{c}
	n.store()
}
