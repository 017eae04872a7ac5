package incident

import (
	"cmp"
	"slices"
	"time"
)

const (
	// sameIncident is the time within which a repeat belongs to the same incident.
	sameIncident = 10 * time.Minute
	// startTime is how long a start keeps a host busy: it unpacks images, and every controller lists its objects.
	startTime = 2 * time.Minute
	// longFsync matters even during a start. Slow fsyncs explain an exit only if they add up to it.
	longFsync = 3 * time.Second
	// longElection is more than a normal election takes with K3s's timeouts, as after the reboot of the leader's host.
	longElection = 20 * time.Second
	// manyElections is more than the moves of the leader between two restarts of servers.
	manyElections = 6
	// lastingSlowness is how long requests have to stay slow. Any election delays some.
	lastingSlowness = time.Minute
	// longAnswer matters even once, unless an election or an exit explains it.
	longAnswer = 3 * time.Second
	// manyLateAnswers within ten seconds count as one slow answer.
	manyLateAnswers = 5
	// manyAPIDelays is more than clients cause that give up by themselves, or ask for much. A gap of apiCalm ends a row of them.
	manyAPIDelays = 5
	apiCalm       = 3 * time.Minute
	// stopDelay is how soon "Stopped" follows the end of a process that the owner has stopped.
	stopDelay = time.Second
	// maxPeers is more than a cluster has.
	maxPeers = 16
)

// timeline goes through the signs, oldest first.
type timeline struct {
	device    string
	now       time.Time
	incidents []Incident
	// lastOf has the index of the last incident of each kind.
	lastOf map[Kind]int

	startedAt time.Time
	lastError sign
	// isStarting is true until the unit is ready, or has stopped.
	isStarting bool
	// isStopping is true from the owner's stop to the next start.
	isStopping bool
	// hasExited is true from a recorded exit to the next start. isDown is true while the unit has no process.
	hasExited, isDown bool
	// unreadySince is when the process began, until it is ready or has ended.
	unreadySince time.Time
	// death is nil until the process has given up or ended.
	death *death
	// troubles are the signs that can explain an exit.
	troubles []sign
	// upheavals are the times of elections, lost peers, stops and exits. Each delays some requests.
	upheavals []time.Time
	slowness  Slowness

	// leaderless is nil while etcd has a leader, and before its first one.
	leaderless *Incident
	lostPeers  map[string]bool
}

// follow takes the boots oldest first.
func follow(boots []*boot, o Options) *timeline {
	t := &timeline{device: o.Device, now: o.Now, lastOf: map[Kind]int{}, lostPeers: map[string]bool{}}
	for n, b := range boots {
		for _, s := range b.listSigns() {
			t.step(s)
		}

		t.recordExit()
		t.endLeaderless(time.Time{})
		t.endStart(b.end)
		if n < len(boots)-1 {
			t.endBoot(b)
		}
	}
	return t
}

func (t *timeline) step(s sign) {
	switch s.kind {
	case starting:
		t.noteStart(s)

	case ready:
		t.endStart(s)
		t.lastError, t.isStarting, t.isStopping, t.isDown = sign{}, false, false, false

	case stopping:
		t.recordExit()
		t.endLeaderless(s.at)
		t.upheavals = append(t.upheavals, s.at)
		t.isStopping, t.unreadySince = true, time.Time{} // systemd says this only of a unit that was ready

	case stopped:
		// The owner has stopped a unit that was still starting. After a crash, "Scheduled restart job" would have come first.
		if t.death != nil && s.at.Sub(t.death.last) <= stopDelay {
			s.quote, t.death = t.death.quote, nil
		}
		t.recordExit()
		t.endLeaderless(s.at)
		t.endStart(s)
		t.isStarting, t.isDown = false, true

	case restarting:
		t.noteRestart(s)

	case fatal, ended:
		t.noteDeath(s)
		t.isDown = t.isDown || s.kind == ended

	case blocked:
		t.lastError = s
		if s.shows != "" {
			t.troubles = append(t.troubles, sign{kind: s.shows, at: s.at, count: 1})
		}

	default:
		t.noteTrouble(s)
	}
}

func (t *timeline) noteTrouble(s sign) {
	// A server that shuts down loses its leader and its peers.
	if t.isStopping {
		return
	}

	if slices.Contains([]Kind{peerLost, NoLeader, leaderFound, Sleep}, s.kind) {
		t.upheavals = append(t.upheavals, s.at)
	}

	switch s.kind {
	case peerLost:
		if len(t.lostPeers) < maxPeers {
			t.lostPeers[s.text] = true
		}
		t.excuseRestart()
	case peerFound:
		delete(t.lostPeers, s.text)
	case NoLeader:
		t.leaderless = cmp.Or(t.leaderless, &Incident{Kind: NoLeader, Time: s.at, Until: s.at, Count: 1})
		t.leaderless.Quote = cmp.Or(s.quote.orNil(), t.leaderless.Quote)
	case Sleep:
		t.leaderless = nil // the network went down before the host
		t.troubles = append(t.troubles, s)
	case leaderFound:
		t.endLeaderless(s.at)
		t.record(Incident{Kind: Elections, Time: s.at, Until: s.at, Count: 1, Quote: s.quote.orNil()})
	case KernelTrouble:
		first, last := cmp.Or(s.oldestText, s.text), &Quote{LastLines: []string{s.text}}
		t.record(Incident{Kind: s.kind, Time: s.oldestAt, Until: s.at, Count: s.count, Reason: first, Quote: last})
	case Timeouts, SlowAPI:
		t.noteAPIDelay(s)
	default:
		t.troubles = append(t.troubles, s)
		t.noteSlowness(s)
		if t.standsAlone(s) {
			t.record(Incident{
				Kind: s.kind, Time: s.at, Until: s.at, Count: s.count,
				Seconds: s.longest.Seconds(), Device: t.deviceOf(s.kind), Quote: s.quote.orNil(),
			})
		}
	}

	if t.leaderless != nil && t.death == nil {
		t.leaderless.Peers = max(t.leaderless.Peers, len(t.lostPeers))
		t.leaderless.Until = s.at
	}
}

// noteAPIDelay leaves out those that a start or a missing leader explains.
func (t *timeline) noteAPIDelay(s sign) {
	if s.oldestAt.Sub(t.startedAt) < startTime || t.leaderless != nil {
		return
	}

	i := Incident{Kind: s.kind, Time: s.oldestAt, Until: s.at, Count: s.count, Seconds: s.longest.Seconds(), Quote: s.quote.orNil()}
	if s.kind == SlowAPI {
		i.Quote = &Quote{LastLines: []string{s.text}}
	}
	t.record(i)
}

func (t *timeline) noteSlowness(s sign) {
	if s.kind != SlowAnswers || s.longest < slowAnswer || t.now.Sub(s.at) > Recent {
		return
	}

	t.slowness.Count += s.count
	t.slowness.Longest = max(t.slowness.Longest, s.longest)
	if t.standsAlone(s) {
		t.slowness.Newest = s.at
	}
}

// excuseRestart begins the counts anew that each restart of a server adds to.
func (t *timeline) excuseRestart() {
	for _, k := range []Kind{Elections, SlowAnswers, Timeouts, SlowAPI} {
		delete(t.lastOf, k)
	}
}

// deviceOf returns the datastore's device if that kind of trouble is the disk's.
func (t *timeline) deviceOf(k Kind) string {
	if slices.Contains([]Kind{SlowFsync, DiskFull, DiskError}, k) {
		return t.device
	}
	return ""
}

// standsAlone reports whether a sign counts although no exit follows it.
func (t *timeline) standsAlone(s sign) bool {
	isBusy := s.at.Sub(t.startedAt) < startTime
	switch s.kind {
	case SlowFsync:
		return !isBusy || s.longest >= longFsync
	case SlowAnswers:
		isSlow := s.longest >= slowAnswer || s.count >= manyLateAnswers
		return isSlow && !isBusy && t.leaderless == nil
	}
	return true
}

// endLeaderless records a long time without a leader. If the end is not known, the last sign stands for it.
func (t *timeline) endLeaderless(end time.Time) {
	i := t.leaderless
	t.leaderless = nil
	if i == nil {
		return
	}

	i.Until = cmp.Or(end, i.Until)
	if lasted := i.Until.Sub(i.Time); lasted >= longElection {
		i.Seconds = lasted.Seconds()
		t.record(*i)
	}
}

// record adds an incident, or counts it as a repeat of the last one of its kind.
func (t *timeline) record(i Incident) {
	i.Cause = i.trouble().cause()
	if i.trouble() == NoLeader && i.Peers > 0 {
		i.Cause = noQuorum
	}

	if at, seen := t.lastOf[i.Kind]; seen && i.repeats(t.incidents[at]) {
		last := &t.incidents[at]
		if i.Until.After(last.Until) { // the clocks of two boots may overlap
			last.Until = i.Until
		}
		last.Quote = cmp.Or(i.Quote, last.Quote)
		last.Count += i.Count
		last.Seconds = max(last.Seconds, i.Seconds)
		return
	}

	t.lastOf[i.Kind] = len(t.incidents)
	t.incidents = append(t.incidents, i)
}

func (i Incident) repeats(last Incident) bool {
	switch gap := i.Time.Sub(last.Until); {
	case i.Kind == HostDown:
		return true
	case isAboutAPI(i.Kind):
		return gap <= apiCalm
	case gap > sameIncident, i.After != last.After:
		return false
	case i.Kind == KernelTrouble:
		return true
	case i.Cause != "" || last.Cause != "":
		return i.Cause == last.Cause
	}
	return hasSameWords(i.Reason, last.Reason)
}

// newestIncidents returns those that are worth telling, newest first.
func (t *timeline) newestIncidents() (told []Incident) {
	slices.SortStableFunc(t.incidents, func(a, b Incident) int { return b.Until.Compare(a.Until) })

	// What is normal is not told, so it tells nothing else.
	troubles := slices.DeleteFunc(slices.Clone(t.incidents), t.isNormal)
	for _, i := range troubles {
		if len(told) == maxIncidents {
			break
		}
		if !slices.ContainsFunc(troubles, i.isToldBy) {
			told = append(told, i)
		}
	}
	return told
}

// isNormal reports whether a healthy cluster shows as much while its owner restarts the servers.
func (t *timeline) isNormal(i Incident) bool {
	switch i.Kind {
	case HostDown:
		return i.Count == 1
	case Elections:
		return i.Count < manyElections
	case Timeouts, SlowAPI:
		return i.Count < manyAPIDelays || i.Until.Sub(i.Time) < lastingSlowness && slices.ContainsFunc(t.upheavals, i.isNear)
	case SlowAnswers:
		isStall := i.Seconds >= longAnswer.Seconds() && !slices.ContainsFunc(t.upheavals, i.isNear)
		return i.Until.Sub(i.Time) < lastingSlowness && !isStall
	}
	return false
}

func (i Incident) isNear(at time.Time) bool {
	return i.Time.Sub(at) <= justBefore && at.Sub(i.Until) <= justBefore
}

// isToldBy reports whether another incident at that time says the same, or more.
func (i Incident) isToldBy(other Incident) bool {
	overlaps := !i.Until.Before(other.Time.Add(-justBefore)) && !i.Time.After(other.Until.Add(justBefore))
	if !overlaps || other.Kind == i.Kind || other.Kind == HostDown {
		return false
	}

	// These two show only trouble.
	if (i.Kind == SlowAnswers || i.Kind == Elections) && other.Cause != "" {
		return true
	}

	// Trouble that has lasted for longer than the other incident is news.
	excess := max(other.Time.Sub(i.Time), i.Until.Sub(other.Until))
	switch i.Kind {
	case Timeouts, SlowAPI:
		return excess <= apiCalm && (other.Cause != "" || slices.Contains([]Kind{Exit, NoLeader, SlowStart, SlowAnswers, Timeouts}, other.Kind))
	case KernelTrouble: // the kernel has several lines for each of these
		return excess <= justBefore && (other.trouble() == OutOfMemory || other.trouble() == DiskError)
	}
	return excess <= sameIncident && other.After == i.Kind
}
