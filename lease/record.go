package lease

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"suffrage/fitness"
	"suffrage/internal/base/strict"
)

// Limits of a record. A Kubernetes annotation holds 256 KiB. A journal of 64 KiB takes 86 KiB
// there and in etcd.
const (
	MaxJournal = 64 << 10 // bytes
	maxText    = 256      // bytes of the host's name, of the instance and of the purpose, each
	// maxRecord is above the JSON size of a record with the largest journal: base64 needs 4/3
	// of it, and JSON needs up to six bytes for one byte of text.
	maxRecord = MaxJournal/3*4 + 8<<10
)

// Term is the fencing number of the Lease. Each holder has a higher one than all before it,
// even if the record was deleted in between: a new Term is above that of the record and above
// the store's Floor.
type Term uint64

// Holder is a process that has the Lease or wants it.
type Holder struct {
	Host string `json:"host"`
	// Instance is new for each process. So a restarted process does not take the Lease of the
	// previous one for its own.
	Instance string `json:"instance"`
}

// NewHolder makes a Holder for this process. Two Runs at the same time need one each.
func NewHolder(host string) Holder {
	b := make([]byte, 8)
	_, _ = rand.Read(b) // never fails
	return Holder{Host: host, Instance: hex.EncodeToString(b)}
}

func (h Holder) String() string { return fmt.Sprintf("%s (instance %s)", h.Host, h.Instance) }

// Record is what the store keeps.
type Record struct {
	// Holder is zero if nobody holds the Lease.
	Holder Holder `json:"holder,omitzero"`
	// Term is that of the holder, or of the last one if nobody holds the Lease.
	Term Term `json:"term"`
	// Duration is how long others must see the record unchanged before they may take a held
	// Lease: 1s to 10m.
	Duration fitness.Duration `json:"duration"`
	// Renewals counts the writes of all holders, so no two records are equal.
	Renewals uint64 `json:"renewals"`
	// Since is when the Lease was taken or released, by the writer's clock. It is for people
	// and decides nothing. It has microseconds because Kubernetes keeps no more.
	Since time.Time `json:"since"`
	// Purpose says in a few words what the Lease was taken for.
	Purpose string `json:"purpose,omitempty"`
	// Journal is the operation under way; empty if there is none. It has at most MaxJournal
	// bytes. This package does not look into it.
	Journal []byte `json:"journal,omitempty"`
}

// Equal reports whether two records are the same. Writes of two processes never are.
func (r Record) Equal(o Record) bool {
	return r.Holder == o.Holder && r.Term == o.Term && r.Duration == o.Duration && r.Renewals == o.Renewals &&
		r.Since.Equal(o.Since) && r.Purpose == o.Purpose && bytes.Equal(r.Journal, o.Journal)
}

// Validate tells what is wrong with a record. Stores call it for what they read and for what
// they write.
func (r Record) Validate() error {
	switch d := r.Duration.Std(); {
	case r.Term == 0:
		return fmt.Errorf("term is 0; the first is 1")
	case d < minDuration || d > maxDuration:
		return fmt.Errorf("duration is %v; %v to %v", d, minDuration, maxDuration)
	case len(r.Journal) > MaxJournal:
		return fmt.Errorf("journal is %d bytes; at most %d", len(r.Journal), MaxJournal)
	case (r.Holder.Host == "") != (r.Holder.Instance == ""):
		return fmt.Errorf("holder has host %q and instance %q; both, or neither", r.Holder.Host, r.Holder.Instance)
	}
	for _, s := range []string{r.Holder.Host, r.Holder.Instance, r.Purpose} {
		if len(s) > maxText || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
			return fmt.Errorf("holder or purpose is %.50q; at most %d bytes of printable text", s, maxText)
		}
	}
	return nil
}

// Decode parses and validates the JSON of a record. It rejects unknown fields.
func Decode(data []byte) (Record, error) {
	var r Record
	if err := strict.JSON(data, maxRecord, &r); err != nil {
		return Record{}, err
	}
	return r, r.Validate()
}

// newTermRecord returns the record that gives the Lease to h, with a Term above all that s shows. It
// keeps the journal. With a zero h the Lease is free.
func newTermRecord(s Seen, h Holder, d fitness.Duration, purpose string, now time.Time) Record {
	return Record{Holder: h, Term: max(s.Record.Term, s.Floor) + 1, Duration: d, Renewals: s.Record.Renewals + 1,
		Since: toStoredTime(now), Purpose: purpose, Journal: s.Record.Journal}
}

// withRenewal returns the record with one more renewal, so that contenders see it change.
func (r Record) withRenewal() Record {
	r.Renewals++
	return r
}

// withoutHolder returns the record that releases the Lease.
func (r Record) withoutHolder(now time.Time) Record {
	r.Holder, r.Purpose, r.Since = Holder{}, "", toStoredTime(now)
	return r.withRenewal()
}

// toStoredTime converts a time to UTC in whole microseconds, so that it is the same when it is read
// back.
func toStoredTime(t time.Time) time.Time { return t.UTC().Round(0).Truncate(time.Microsecond) }
