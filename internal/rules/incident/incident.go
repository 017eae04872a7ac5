// Package incident finds in the log of a K3s server or an etcd what has gone wrong, and when. It does no I/O.
//
// lines.go has the known lines, and turns each into a sign. kernel.go and apiserver.go have those of the kernel and the API server,
// and formats.go takes a line apart. reader.go and boot.go collect the signs within their limits, and quote.go the words around them.
// timeline.go goes through the signs in their order and makes incidents. exit.go explains an exit, and life.go follows the starts and
// the boots. words.go has the sentences.
//
// Most lines show only trouble. An incident has a cause only if a line shows that cause itself. Otherwise it quotes the log. No exit,
// start or slow request depends on one known line. Stops by the owner, reboots and the warnings of a normal start are no incident.
package incident

import (
	"time"

	"suffrage/internal/rules/catalog"
)

const (
	// Period is how far back incidents are of interest.
	Period = 48 * time.Hour
	// Recent is how far back slow requests count as part of the present.
	Recent = 10 * time.Minute
)

// Kind is what has happened. The values appear in JSON, and never change.
type Kind string

// The kinds.
const (
	Exit         Kind = "exit"
	SlowFsync    Kind = "slow-fsync"
	DiskFull     Kind = "disk-full"
	DiskError    Kind = "disk-error"
	OutOfMemory  Kind = "out-of-memory"
	DatabaseFull Kind = "database-full"
	DamagedData  Kind = "damaged-data"
	NoLeader     Kind = "no-leader"
	Elections    Kind = "elections"
	SlowAnswers  Kind = "slow-answers"
	SlowStart    Kind = "slow-start"
	HostDown     Kind = "host-down"
	// Timeouts and SlowAPI are about requests to the API server.
	Timeouts      Kind = "api-timeouts"
	SlowAPI       Kind = "slow-api"
	KernelTrouble Kind = "kernel-trouble"
	// These two only explain an exit.
	Sleep    Kind = "sleep"
	SlowExit Kind = "slow-exit"
)

// Cause is why it has happened: the name of a row in package catalog. The values appear in JSON, and never change.
type Cause string

// noQuorum is the cause of NoLeader, but only together with lost peers.
const noQuorum = "no-quorum"

// The causes whose names differ from those of their kinds. They have no type, or the reference would list them as its only values.
const (
	diskStalls = "disk-stalls"
	diskFails  = "disk-fails"
	lowMemory  = "memory"
)

// otherNames has the kinds whose cause has another name. Any other kind shows a cause if the catalog has a row with its name.
var otherNames = map[Kind]Cause{SlowFsync: diskStalls, DiskError: diskFails, OutOfMemory: lowMemory}

// cause returns "" for a kind that shows only trouble.
func (k Kind) cause() Cause {
	if c, differs := otherNames[k]; differs {
		return c
	}
	return Cause(catalog.Find(string(k)).Name)
}

// kindOf returns the kind that shows a cause of the catalog.
func kindOf(cause string) Kind {
	for k, c := range otherNames {
		if string(c) == cause {
			return k
		}
	}
	return Kind(cause)
}

func (c Cause) row() catalog.Row { return catalog.Find(string(c)) }

// Incident is one trouble in the past. Repeats within ten minutes belong to it. All times that the host went down are one incident.
type Incident struct {
	// Kind is what has happened. It may also be the name of a cause.
	Kind Kind `json:"kind"`
	// Time is when it began.
	Time time.Time `json:"time"`
	// Until is the time of its last line.
	Until time.Time `json:"until"`
	// Count is how often it happened.
	Count int `json:"count"`
	// After is the trouble just before an exit, or what held a start up. It may also be the name of a cause. It is absent if the log
	// shows none.
	After Kind `json:"after,omitempty"`
	// Cause is absent unless the log shows it. docs/6-other/observe.md lists the values. Later versions may add causes.
	Cause Cause `json:"cause,omitempty"`
	// Seconds is the longest fsync, request, start, exit or time without a leader.
	Seconds float64 `json:"seconds,omitempty"`
	// Peers is the number of peers that etcd could not reach while it had no leader.
	Peers int `json:"peers,omitempty"`
	// Device is the device below the datastore, if the cause is its disk.
	Device string `json:"device,omitempty"`
	// Reason is what the log gives as the reason for an exit, or the kernel's first line. It is one line without secrets.
	Reason string `json:"reason,omitempty"`
	// Quote is what else the log says at its end. It may be absent if the cause is known.
	Quote *Quote `json:"quote,omitempty"`
}

// trouble returns the kind that the figures belong to.
func (i Incident) trouble() Kind {
	if i.Kind == Exit || i.Kind == SlowStart {
		return i.After
	}
	return i.Kind
}

// MayComeFromPeer reports whether the log shows only that the datastore was slow. Any voter can cause that.
func (i Incident) MayComeFromPeer() bool {
	if i.Kind == Exit && i.After == "" {
		return followsFromSlowness.MatchString(i.Reason) && i.Reason != ""
	}
	return i.Cause == "" && i.After != SlowExit && i.Kind != SlowStart && i.Kind != KernelTrouble
}

// Past is what one host's log tells.
type Past struct {
	// Incidents are at most 50, the newest first.
	Incidents []Incident `json:"incidents,omitempty"`
	// Since is the time of the oldest line that was read.
	Since time.Time `json:"since,omitzero"`
	// Partial is true if a limit has ended the reading.
	Partial bool `json:"partial,omitempty"`
	// TimedOut is true if that limit was the time.
	TimedOut bool `json:"timed_out,omitempty"`
	// Unread is why the log could not be read.
	Unread string `json:"unread,omitempty"`
	// PowerCut is the time of the last line before the host went down, if it did so only once. That is no incident.
	PowerCut time.Time `json:"power_cut,omitzero"`

	// Covers is the time from Since to the start of the reading.
	Covers time.Duration `json:"-"`
	// LastError is why the server last exited or cannot start, or else its last error. It is empty if the server has become ready since.
	LastError   string    `json:"-"`
	LastErrorAt time.Time `json:"-"`
	// LastCause is the cause of that error, if the log shows one.
	LastCause Cause `json:"-"`
	// LastQuote belongs to that exit. Without an exit, and during a long start, it has the newest lines.
	LastQuote *Quote `json:"-"`
	// Slowness sums up the recent requests that took a second or more.
	Slowness Slowness `json:"-"`
	// SlowRequests sums up the recent ones. The prefix that took the most time comes first.
	SlowRequests []SlowRequests `json:"-"`
}

// Slowness sums up slow requests to the datastore.
type Slowness struct {
	Count   int
	Longest time.Duration
	// Newest leaves out those of a start, which keeps every host busy.
	Newest time.Time
}
