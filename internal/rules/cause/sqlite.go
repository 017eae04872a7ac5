package cause

import (
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/incident"
)

// This file judges a K3s without etcd. Nothing times its writes, so its log and the kernel have to tell.

const (
	// saturatedShare of the time with writes of slowDeviceWrite is a device that holds SQLite up. A fast one can be always busy.
	saturatedShare         = 0.5
	slowDeviceWrite Millis = 50
	// slowAverageWrite is an average since the boot that only a slow or overloaded device reaches.
	slowAverageWrite Millis = 100
	// stalledRequest matters even once.
	stalledRequest = 3 * time.Second
)

// DiskUse is what the kernel has counted for the device below the datastore.
type DiskUse struct {
	// IsCounted is false if the device is unknown, as with ZFS. Only Waited is set then.
	IsCounted bool `json:"counted,omitempty"`
	// Busy is the share of the period in which it had work.
	Busy float64 `json:"busy,omitempty"`
	// WriteTime is the average of the period, and EarlierWriteTime that from the boot to the period. They include the wait in the queue.
	WriteTime        Millis `json:"write_time,omitempty"`
	EarlierWriteTime Millis `json:"earlier_write_time,omitempty"`
	// Waited is the share of the processor time that was idle while a process waited for any disk.
	Waited float64 `json:"waited,omitempty"`
}

// describeWaits returns "" unless the kernel shows that the datastore's disk is overloaded, or that some disk is.
func (s *Server) describeWaits(v Voter) (evidence string, isItsDisk bool) {
	d := s.Disk
	switch {
	case d.Busy >= saturatedShare && d.WriteTime >= slowDeviceWrite:
		return fmt.Sprintf("The disk was busy %s of the time, and a write took %s on average.", formatShare(d.Busy), d.WriteTime), true
	case describeIOPressure(v) != "":
		return describeIOPressure(v), !d.IsCounted
	case d.Waited >= severeShare:
		return fmt.Sprintf("Its processors waited for I/O %s of the time.", formatShare(d.Waited)), !d.IsCounted
	}
	return "", false
}

// judgeSQLiteDisk needs both slow requests and a slow disk. A backup can keep a disk busy without harm.
func (e Evidence) judgeSQLiteDisk(v Voter) *Finding {
	s := e.serverOf(v)
	if s == nil || s.SQLite == nil || s.SlowSQL.Count == 0 {
		return nil
	}

	// A lack of memory keeps every disk busy, and so does a database that is too large.
	waits, isItsDisk := s.describeWaits(v)
	hasShortage := v.Load != nil && IsShortage(*v.Load)
	mayBeItsSize := e.judgeSQLite() != nil && !s.Disk.IsCounted
	if !isItsDisk || hasShortage || mayBeItsSize {
		return nil
	}
	return newFinding(v.Name, SlowDisk, MillisOf(s.SlowSQL.Longest), s.describeSlowSQL(), waits, e.describeFolder(s.Data)).
		telling(incident.SlowAnswers)
}

// judgeSQL returns the trouble of a K3s without etcd for which no cause was found.
func (e Evidence) judgeSQL(v Voter) *Finding {
	s := e.serverOf(v)
	if s == nil {
		return nil
	}

	var waits string
	if s.SQLite != nil {
		waits, _ = s.describeWaits(v)
	}

	slow := s.SlowSQL
	lasts := s.Now.Sub(slow.Newest) <= time.Minute+e.Period.Duration()
	isSlow := lasts && (slow.Count >= minSlowRequests || slow.Longest >= stalledRequest)
	if isSlow && s.External != "" {
		f := newUnknown(v.Name, "K3s's external database answers "+v.Name+" slowly.", MillisOf(slow.Longest), s.describeSlowSQL(), s.quoteLog())
		return f.withRemedy(advice.Textf("Check the load of %s, and the network to it.", s.External)).telling(incident.SlowAnswers)
	}
	if isSlow {
		f := newUnknown(v.Name, "K3s's datastore is slow on "+v.Name+".", MillisOf(slow.Longest), s.describeSlowSQL(), waits, s.quoteLog())
		return f.withRemedy(e.adviseOnLog(v.Name, "To see which requests are slow, run")).telling(incident.SlowAnswers)
	}

	if waits == "" {
		return nil
	}
	return newUnknown(v.Name, v.Name+" waits for its disks.", 0, waits, e.describeFolder(s.Data)).
		withRemedy(advice.Textf("Look for heavy writers on %s, and for disk errors in its kernel log.", v.Name))
}

func (s *Server) describeSlowSQL() string {
	return fmt.Sprintf("In the last %s, %s to the datastore took up to %s.",
		text.EstimateInWords(incident.Recent), text.Count(s.SlowSQL.Count, "request"), MillisOf(s.SlowSQL.Longest))
}

// describeEarlierSQLiteDisk explains slow requests that have ended.
func (e Evidence) describeEarlierSQLiteDisk() string {
	s := e.Server
	if s == nil || s.SQLite == nil || s.Disk.EarlierWriteTime < slowAverageWrite || !e.hadSlowRequests() {
		return ""
	}
	if e.judgeSQLiteDisk(e.voter(s.Name)) != nil { // they last
		return ""
	}
	return fmt.Sprintf("%s's disk has been slow: since the boot, a write took %s on average.", s.Name, s.Disk.EarlierWriteTime)
}
