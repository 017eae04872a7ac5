package notify

import (
	"log/slog"
	"time"
)

// WriteLedger stores an undelivered entry for the URL with this fingerprint.
func WriteLedger(file, fingerprint string, now time.Time, e Entry) {
	c := &channel{id: fingerprint}
	c.ledger.put(e, now)
	n := New(Options{File: file, Log: slog.Default()})
	n.channels = []*channel{c}
	n.store()
}
