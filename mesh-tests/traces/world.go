package main

import (
	"slices"
	"time"

	"suffrage/membership"
	"suffrage/mesh-tests/traces/series"
)

// profile is the series of a link or a disk, in seconds.
type profile struct {
	values    []float64
	mean, p99 float64
}

// library loads each series once.
type library struct {
	dir    string
	loaded map[string]*profile
}

func newLibrary(dir string) *library { return &library{dir, map[string]*profile{}} }

func (l *library) link(name string) (*profile, error) { return l.load("rtt-", name, series.RTT) }
func (l *library) disk(name string) (*profile, error) { return l.load("fsync-", name, series.Fsync) }

func (l *library) load(kind, name string, read func(dir, name string) ([]time.Duration, error)) (*profile, error) {
	if l.loaded[kind+name] == nil {
		times, err := read(l.dir, name)
		if err != nil {
			return nil, err
		}
		l.loaded[kind+name] = newProfile(times)
	}
	return l.loaded[kind+name], nil
}

// newProfile turns lost packets into delays, as TCP does. A retransmission takes 200 ms and two
// round trips, and does not get through before an outage ends.
func newProfile(times []time.Duration) *profile {
	p := &profile{values: make([]float64, len(times))}
	retry := 0.2
	for i, d := range slices.Backward(times) {
		if d < 0 {
			p.values[i], retry = retry, retry+1
		} else {
			p.values[i], retry = d.Seconds(), 0.2+2*d.Seconds()
		}
		p.mean += min(p.values[i], 1) / float64(len(times))
	}
	p.p99 = slices.Sorted(slices.Values(p.values))[len(times)*99/100]
	return p
}

// world is the ground truth of one run. All its answers are functions of the time, so every choice
// of voters meets the same bursts and the same fsyncs.
type world struct {
	*fleet
	timeout   int
	placement membership.Placement
	seed, end int
	// Each host begins at another place of its link's series, and of its cycle of pauses.
	linkOffset, pauseOffset [maxHosts]int
}

// The uses of random numbers.
const (
	forOffset = iota
	forElection
	forRound
	forWrite
	forWAL
	forCommit
	forCommitMeta
	forEarlierWrite
	forGap
	forStall
	forPausedPing
	forPausedDisk
	forStalledWrite
)

func newWorld(f *fleet, timeout int, placement membership.Placement, seed, length int) *world {
	w := &world{fleet: f, timeout: timeout, placement: placement, seed: seed, end: length}
	for i, h := range f.hosts {
		w.linkOffset[i] = w.random(forOffset, i, 0, len(h.link.values))
		// Neighbours pause in different halves of their cycles. So one looks fit when the other wakes up.
		awake := h.pauseEvery - h.pause
		w.pauseOffset[i] = h.pause + i%2*awake*3/5 + w.random(forOffset, i, 1, awake/10)
	}
	return w
}

// random returns a number below n. It mixes its arguments as SplitMix64 does.
func (w *world) random(use, host, t, n int) int {
	x := (uint64(w.seed)<<40 + uint64(t)<<8 + uint64(host<<4+use)) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return int(x >> 32 * uint64(n) >> 32)
}

// commute is how long a laptop is closed on its way to the office, and again on its way back.
const commute = 30 * minute

// pauseLeft is for how many more seconds a host sleeps or stalls.
func (w *world) pauseLeft(host, t int) int {
	h := &w.hosts[host]
	if !h.pauses() {
		return 0
	}
	left := h.night.left(t)
	if h.pause > 0 {
		left = max(left, h.pause-(t+w.pauseOffset[host])%h.pauseEvery)
	}
	if out := h.office.left(t); out <= commute {
		left = max(left, out)
	} else {
		left = max(left, out+commute-h.office.length)
	}
	return left
}

// linkDelay is the part of a round trip that a host's link causes.
func (w *world) linkDelay(host, t int) float64 {
	h := &w.hosts[host]
	values := h.link.values
	if h.office.left(t) > 0 {
		values = h.officeLink.values
	}
	return values[uint32(t+w.linkOffset[host])%uint32(len(values))]
}

// delay is a host's whole part of a round trip.
func (w *world) delay(host, t int) float64 {
	return w.linkDelay(host, t) + float64(w.pauseLeft(host, t))
}

// A starved host stands still for stallLength of each stallCycle. Both are in milliseconds.
const stallLength, stallCycle = 900, 2000

// stall is how long a request waits for a host's etcd or K3s to run.
func (w *world) stall(use, host, t int) float64 {
	if !w.hosts[host].starved.holds(t) {
		return 0
	}
	return float64(max(0, stallLength-w.random(use, host, t, stallCycle))) / 1000
}

// pausedPing is how long a ping waits for a host that is paused as a whole.
func (w *world) pausedPing(host, t int) float64 {
	if !w.hosts[host].isPausedWhole {
		return 0
	}
	return w.stall(forPausedPing, host, t)
}

// pausedFsync is what such a pause adds to a measured fsync. It begins during one in twenty.
func (w *world) pausedFsync(host, t int) float64 {
	if h := &w.hosts[host]; !h.isPausedWhole || !h.starved.holds(t) || w.random(forPausedDisk, host, t, 20) > 0 {
		return 0
	}
	return stallLength / 1000.0
}

func (w *world) isAbsent(host, t int) bool { return w.delay(host, t) > float64(w.timeout) }

// diskAt returns what a host's disk is like, with or without etcd on it.
func (w *world) diskAt(host, t int, serves bool) *profile {
	switch h := &w.hosts[host]; {
	case h.laterDisk != nil && t >= h.diskChanges:
		return h.laterDisk
	case h.votingDisk != nil && serves:
		return h.votingDisk
	default:
		return h.disk
	}
}

func (w *world) fsync(use, host, t int, serves bool) float64 {
	values := w.diskAt(host, t, serves).values
	return values[w.random(use, host, t, len(values))]
}

func (w *world) commit(host, t int, serves bool) float64 {
	return w.fsync(forCommit, host, t, serves) + w.fsync(forCommitMeta, host, t, serves)
}

// Sizes in MiB.
const (
	databaseSize  = 100
	etcdHostUses  = 598  // a host that runs only etcd
	k3sServerUses = 1331 // more than an agent
	etcdOnlySaves = 700
)

// available is a host's available memory in MiB.
func (w *world) available(host int, serves, etcdOnly bool) int {
	switch m, k3s := w.hosts[host].memory, w.flavour == membership.K3s; {
	case !k3s && serves:
		return m.total - etcdHostUses
	case !k3s:
		return m.total - etcdHostUses + databaseSize
	case !serves:
		return m.onServer + k3sServerUses
	case etcdOnly:
		return m.onServer + etcdOnlySaves
	default:
		return m.onServer
	}
}

// jobUses is the memory that a host's daily job takes at that time, in MiB. A server with 8 GB then misses the
// limit, but is safe.
func (w *world) jobUses(host, t int) int {
	if w.hosts[host].job.left(t) > 0 {
		return 4000
	}
	return 0
}

// raft is who votes and who leads.
type raft struct {
	voters  []int // sorted; replaced, never changed in place
	leader  int
	electAt int // when the followers give up on an absent leader; 0 while it is present
}

func (w *world) firstVoters() raft {
	var r raft
	for i := range w.voters {
		r.voters = append(r.voters, i)
	}
	return r
}

// quorumAwake reports whether most voters neither sleep nor stall.
func (w *world) quorumAwake(r *raft, t int) bool {
	awake := 0
	for _, v := range r.voters {
		if w.pauseLeft(v, t) == 0 {
			awake++
		}
	}
	return awake > len(r.voters)/2
}

// elect lets one second pass, and reports whether a new leader was elected. Any voter may win.
func (w *world) elect(r *raft, t int) bool {
	if r.electAt == 0 && w.isAbsent(r.leader, t) {
		r.electAt = t + w.timeout
	}
	if r.electAt == 0 || t < r.electAt {
		return false
	}
	r.electAt = 0
	present := slices.DeleteFunc(slices.Clone(r.voters), func(v int) bool { return v == r.leader || w.isAbsent(v, t) })
	if len(present) <= len(r.voters)/2 {
		return false
	}
	r.leader = present[w.random(forElection, 0, t, len(present))]
	return true
}

// busyFor is how much longer a member's disk works on another client's write, which came up to 100 ms earlier.
func (w *world) busyFor(host, t int) float64 {
	return max(0, w.fsync(forEarlierWrite, host, t, true)-float64(w.random(forGap, host, t, 1000))/1e4)
}

// store is how long a member takes until an entry is on its disk.
func (w *world) store(host, t int) float64 {
	return w.busyFor(host, t) + w.fsync(forWrite, host, t, true)
}

// write is the time of a write. The voters take turns as its client, unless they are away. It goes to
// the leader, which waits for its own disk and for the round trips and disks of a quorum. A follower passes
// its client's write on once its disk is idle, and answers only when it has stored the entry too.
func (w *world) write(r *raft, t int) float64 {
	var acks [maxHosts]float64 // sorted
	n, toLeader := 0, w.delay(r.leader, t)
	for _, v := range r.voters {
		if v == r.leader {
			continue
		}
		ack, i := toLeader+w.delay(v, t)+w.stall(forStalledWrite, v, t)+w.store(v, t), n
		for ; i > 0 && acks[i-1] > ack; i-- {
			acks[i] = acks[i-1]
		}
		acks[i] = ack
		n++
	}
	took := max(w.store(r.leader, t), acks[len(r.voters)/2-1]) + w.stall(forStalledWrite, r.leader, t)
	if client := r.voters[uint32(t)%uint32(len(r.voters))]; client != r.leader && !w.isAbsent(client, t) && w.pauseLeft(client, t) == 0 {
		took = w.busyFor(client, t) + toLeader + w.delay(client, t) + w.stall(forStalledWrite, client, t) + max(took, w.store(client, t))
	}
	return took
}
