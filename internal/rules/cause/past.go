package cause

import (
	"fmt"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/incident"
)

const (
	// warnedFsync is the time from which etcd logs "slow fdatasync". Shorter stalls of an unknown day are not worth telling.
	warnedFsync Millis = 1000
	// lateFsync is the edge of a bucket. Such fsyncs count once they add up to lateFsyncsTime a day, which no start reaches.
	lateFsync      Millis = 256
	lateFsyncsTime Millis = 5000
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

// Counted returns the trouble that etcd or the kernel has counted before the period, in whole sentences. Their counters tell no
// times, so this leaves out what the journal tells better.
func (e Evidence) Counted() (sentences []string) {
	if disk := e.describeEarlierSQLiteDisk(); disk != "" {
		sentences = append(sentences, disk)
	}

	var elections string
	for _, v := range e.Voters {
		if v.Earlier == nil {
			continue
		}

		if disk := e.describeEarlierDisk(v); disk != "" {
			sentences = append(sentences, disk)
		}

		// All voters see the same leaders.
		if elections == "" && v.Earlier.hasManyLeaders() {
			elections = fmt.Sprintf("%s has seen %d changes of the leader %s.", v.Name, v.Earlier.Leaders, v.Earlier.describePeriod())
			sentences = append(sentences, elections)
		}
	}
	return sentences
}

// describeEarlierDisk returns "" unless etcd has counted slow fsyncs that neither the journal nor a finding tells.
func (e Evidence) describeEarlierDisk(v Voter) string {
	fsyncs, period := v.Earlier.Fsyncs, v.Earlier.describePeriod()
	if stalls := fsyncs.countFrom(warnedFsync); stalls > 0 && !e.journalCovers(v) {
		return fmt.Sprintf("%s has had %s of over %s %s.", v.Name, text.Count(stalls, "fsync"), warnedFsync, period)
	}

	// One bad night counts after a long uptime too, if the log shows slow requests.
	days := v.Earlier.countDays()
	if v.IsHere() && e.hadSlowRequests() {
		days = 1
	}

	late := fsyncs.sumFrom(lateFsync) - fsyncs.sumFrom(warnedFsync)
	if float64(late) < float64(lateFsyncsTime)*days || e.judgeDisk(v) != nil {
		return ""
	}
	return fmt.Sprintf("%s's disk has been slow at times: %s took over %s %s.",
		v.Name, text.Count(fsyncs.countFrom(lateFsync), "fsync"), lateFsync, period)
}

// AdviseOnCounted returns the remedy for the first disk that Counted tells of, or nil.
func (e Evidence) AdviseOnCounted() advice.Text {
	if e.describeEarlierSQLiteDisk() != "" {
		return DiskStalls.row().AdviseAfterwards(e.Server.Name)
	}
	for _, v := range e.Voters {
		if v.Earlier != nil && e.describeEarlierDisk(v) != "" {
			return DiskStalls.row().AdviseAfterwards(v.Name)
		}
	}
	return nil
}

// hadSlowRequests reports whether this host's journal shows some.
func (e Evidence) hadSlowRequests() bool {
	return e.Past != nil && slices.ContainsFunc(e.Past.Incidents, func(i incident.Incident) bool {
		return i.Kind == incident.SlowAnswers || i.After == incident.SlowAnswers
	})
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
	return e.Uptime > 0 && float64(e.Leaders) >= manyLeaders*e.countDays()
}

// countDays returns at least 1.
func (e Earlier) countDays() float64 {
	return max(float64(e.Uptime)/float64(MillisOf(24*time.Hour)), 1)
}

func (e Earlier) describePeriod() string {
	if e.Uptime == 0 {
		return "since its etcd started"
	}
	return "since its etcd started " + text.Age(time.Duration(e.Uptime)*time.Millisecond) + " ago"
}
