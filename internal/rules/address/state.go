package address

import (
	"net/netip"
	"time"

	"suffrage/fitness"
)

// Record is what all hosts share. The zero Record means that there is none.
type Record struct {
	// Host holds the address, or held it last.
	Host string `json:"host"`
	// Process tells two processes of one host apart.
	Process string `json:"process"`
	// Gone: the host has removed the address, so nobody has to wait for that.
	Gone bool `json:"gone,omitempty"`
	// Addresses are those that the host holds.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Since is when the host took the address or gave it away, and Renewed when it last wrote this. Both
	// are for people.
	Since   time.Time `json:"since"`
	Renewed time.Time `json:"renewed"`
	// Wait is how long others let the record rest before they take the address.
	Wait fitness.Duration `json:"wait"`
	// QuietWait is set only in a quiet record. It becomes Wait when a host challenges the record.
	QuietWait fitness.Duration `json:"quiet_wait,omitempty"`
}

// forever is the Wait of a quiet record.
const forever = fitness.Duration(100 * 365 * 24 * time.Hour)

// Quiet reports whether the holder renews the record without writing it.
func (r Record) Quiet() bool { return r.QuietWait != 0 }

// Challenged returns the record with its real Wait. Its holder must write it again in that time.
func (r Record) Challenged() Record {
	if r.Quiet() {
		r.Wait, r.QuietWait = r.QuietWait, 0
	}
	return r
}

// ErrFull means that etcd refuses writes. The refused write may have been applied, but it is not pending.
const ErrFull = constantError("the database is full")

type constantError string

func (e constantError) Error() string { return string(e) }

// Seen is the record as somebody read it. Revision is 0 if there is none.
type Seen struct {
	Record   Record
	Revision int64
	// Silent: the record is quiet, and its holder's heartbeat is missing.
	Silent bool
}

// Timing says how long a silent holder keeps the address.
type Timing struct {
	// Keep counts from when the holder sent its last confirmed renewal.
	Keep time.Duration
	// Wait counts from when another host saw that write.
	Wait time.Duration
}

// Slack is how much longer others wait than the holder keeps the address. The kernel looks for
// addresses to remove at most once a second (check_lifetime in net/ipv4/devinet.c, and
// addrconf_verify_rtnl in net/ipv6/addrconf.c). The rest is for clocks that run at different speeds.
const Slack = 2 * time.Second

// TimingFor is right for etcd's election timeout. The address has to outlast one election, which
// takes up to two timeouts.
func TimingFor(election time.Duration) Timing {
	keep := 3*time.Second + 2*election
	return Timing{Keep: keep, Wait: keep + Slack}
}

// othersFirst is how long a host that gave the address away leaves it to others.
const othersFirst = 5 * time.Second

// Step is what a process does next.
type Step int

const (
	// Look reads the record.
	Look Step = iota
	// Take writes the process's own record, after it made sure that nobody answers for the address.
	Take
	// Renew writes the same record again.
	Renew
	// GiveAway removes the address from the kernel, and then writes that it is gone.
	GiveAway
	// Claim writes a record where there is none. Somebody may have deleted that of a holder, so
	// the address is free only after Wait.
	Claim
	// Confirm reads the record, which can renew it.
	Confirm
	// Challenge writes the real Wait into the quiet record of a silent holder.
	Challenge
	// Delete deletes the holder's own record or a claim, because the database is full.
	Delete
)

// State is what one process knows. Its times are those of the boot clock.
type State struct {
	host, process string
	addresses     []netip.Addr
	timing        Timing

	seen  Seen
	since time.Duration // when seen was first seen
	known bool          // anything was seen
	sent  time.Duration // when the last confirmed renewal was sent
	holds bool          // that renewal made this process the holder
	quiet bool          // this process may write a quiet record
	full  bool          // etcd refused the last write, and has not answered since
	// released is the revision at which this process gave the address away. That write may still arrive.
	released int64
}

// New is the state of a process that has seen nothing yet.
func New(host, process string, addresses []netip.Addr, t Timing) *State {
	return &State{host: host, process: process, addresses: addresses, timing: t}
}

// Saw takes what was read through a quorum, and when the answer was there.
func (s *State) Saw(now time.Duration, seen Seen) {
	if !s.known || seen.Revision != s.seen.Revision {
		s.since = now
	}
	s.known, s.seen, s.full = true, seen, false
	// While Keep lasts, no other process can have taken the address.
	s.holds = s.holds && (s.mine() || seen.Record.Host == "" && now < s.Until())
}

// Read is Saw for a read that can renew the record, and takes when it was sent. It reports whether it did.
func (s *State) Read(now, sent time.Duration, seen Seen) bool {
	s.Saw(now, seen)
	if !s.readRenews() {
		return false
	}
	s.holds, s.sent = true, sent
	return true
}

// readRenews reports whether others must write and then wait before they can take the address.
func (s *State) readRenews() bool {
	if s.seen.Revision == 0 {
		return s.holds
	}
	return s.mine() && s.seen.Record.Quiet() && s.seen.Revision != s.released
}

// Deleted takes a confirmed delete of this process's record, and when it was sent.
func (s *State) Deleted(now, sent time.Duration) {
	s.Saw(now, Seen{})
	s.holds, s.sent = true, sent
}

// Refused takes that a write failed with ErrFull. The next renewal does without a write.
func (s *State) Refused() { s.full = true }

// Released takes that the address was removed, before the record says so.
func (s *State) Released() { s.holds, s.released = false, s.seen.Revision }

// AllowQuiet says whether all hosts can challenge a quiet record.
func (s *State) AllowQuiet(all bool) { s.quiet = all }

// Wrote takes a write that etcd confirmed, and when it was sent.
func (s *State) Wrote(now, sent time.Duration, seen Seen) {
	s.Saw(now, seen)
	s.holds = s.mine()
	s.sent = sent
}

// Keep is how long one renewal lasts.
func (s *State) Keep() time.Duration { return s.timing.Keep }

// Seen is the newest record.
func (s *State) Seen() Seen { return s.seen }

// mine reports whether the record names this process as the holder.
func (s *State) mine() bool {
	r := s.seen.Record
	return s.seen.Revision != 0 && r.Host == s.host && r.Process == s.process && !r.Gone
}

// Until is when the address must be gone from this host; 0 if it must not be there at all.
func (s *State) Until() time.Duration {
	if !s.holds {
		return 0
	}
	return s.sent + s.timing.Keep
}

// Left is how long from now another process has to wait before it may take the address.
func (s *State) Left(now time.Duration) time.Duration {
	r := s.seen.Record
	switch {
	case !s.known:
		return s.timing.Wait
	case r.Gone && r.Host != s.host:
		return 0
	case r.Gone:
		return max(0, s.since+othersFirst-now)
	}
	return max(0, s.since+max(r.Wait.Std(), s.timing.Wait)-now)
}

// Next says what to do now, and the record to write. able: this host is healthy and not down on
// purpose. at is the time of day, for people.
func (s *State) Next(now time.Duration, able bool, at time.Time) (Step, Record) {
	own := Record{Host: s.host, Process: s.process, Addresses: s.addresses, Since: at, Renewed: at, Wait: fitness.Duration(s.timing.Wait)}
	holder := s.mine() || s.holds
	switch {
	case !s.known, !able && !holder:
		return Look, Record{}
	case !able:
		own.Gone = true
		return GiveAway, own
	case s.readRenews() && (s.full || s.quiet && s.mine()):
		return Confirm, Record{}
	case holder && s.full:
		return Delete, Record{}
	case s.seen.Revision == 0: // the holder too: a late write could find no record again, after another host's turn
		return Claim, Record{Since: at, Renewed: at, Addresses: s.addresses, Wait: fitness.Duration(s.timing.Wait)}
	case holder:
		if s.mine() {
			own.Since = s.seen.Record.Since
		}
		if s.quiet {
			own.Wait, own.QuietWait = forever, own.Wait
		}
		return Renew, own
	case s.seen.Silent:
		return Challenge, s.seen.Record.Challenged()
	case s.Left(now) > 0:
		return Look, Record{}
	}
	return Take, own
}
