package cause

import (
	"fmt"
	"time"

	"suffrage/internal/base/text"
)

const (
	// warnedFsync is the time from which etcd logs "slow fdatasync". Shorter stalls of an unknown day are not worth telling.
	warnedFsync Millis = 1000
	// manyLeaders is more than two upgrades of all servers cause. It counts only if it is also the average of a day.
	manyLeaders = 12
)

// Earlier is what a voter's etcd has counted between its start and the period.
type Earlier struct {
	// Uptime is 0 if it is not known.
	Uptime Millis `json:"uptime,omitempty"`
	Fsyncs Times  `json:"fsyncs,omitempty"`
	// Leaders counts the changes of the leader that it has seen.
	Leaders int `json:"leaders,omitempty"`
}

// IsHere reports whether the evidence was gathered on the voter's host.
func (v Voter) IsHere() bool { return v.Load != nil }

// Counted returns the trouble that etcd has counted before the period, in whole sentences. Its counters tell no times, so this leaves
// out what the journal tells better.
func (e Evidence) Counted() (sentences []string) {
	var elections string
	for _, v := range e.Voters {
		if v.Earlier == nil {
			continue
		}

		if stalls := v.Earlier.Fsyncs.countFrom(warnedFsync); stalls > 0 && !e.journalCovers(v) {
			sentences = append(sentences, fmt.Sprintf("%s has had %s of over %s %s.",
				v.Name, text.Count(stalls, "fsync"), warnedFsync, v.Earlier.describePeriod()))
		}

		// All voters see the same leaders.
		if elections == "" && v.Earlier.hasManyLeaders() {
			elections = fmt.Sprintf("%s has seen %d changes of the leader %s.", v.Name, v.Earlier.Leaders, v.Earlier.describePeriod())
			sentences = append(sentences, elections)
		}
	}
	return sentences
}

// journalCovers reports whether the journal was read for the whole life of the voter's etcd.
func (e Evidence) journalCovers(v Voter) bool {
	wasRead := e.Past != nil && e.Past.Unread == ""
	if !wasRead || !v.IsHere() {
		return false
	}

	// The two times come from different clocks.
	return v.Earlier.Uptime > 0 && v.Earlier.Uptime <= MillisOf(e.Past.Covers+time.Minute)
}

func (e Earlier) hasManyLeaders() bool {
	days := max(float64(e.Uptime)/float64(MillisOf(24*time.Hour)), 1)
	return e.Uptime > 0 && float64(e.Leaders) >= manyLeaders*days
}

func (e Earlier) describePeriod() string {
	if e.Uptime == 0 {
		return "since its etcd started"
	}
	return "since its etcd started " + text.Age(time.Duration(e.Uptime)*time.Millisecond) + " ago"
}
