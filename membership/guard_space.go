package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// A database gets a warning at nearlyFull of its quota, or at half of it if it grows so fast that it is
// full within soonFull. At the quota every write fails, and the owner needs some time to make room.
const (
	nearlyFull = 0.8
	soonFull   = 7 * 24 * time.Hour
)

// defaultQuota is etcd's. The file of a full database may be larger by up to fileSlack.
const (
	defaultQuota = 2 << 30
	fileSlack    = 64 << 20
)

// LikelyQuota is the member's quota. Before 3.6 etcd does not report it. Then it is etcd's default, or 0
// if the database is too large for that.
func (m Member) LikelyQuota() int64 {
	if m.Quota == 0 && m.DBSize <= defaultQuota+fileSlack {
		return defaultQuota
	}
	return m.Quota
}

// NearlyFull reports whether the member's database file has reached four fifths of its quota.
func (m Member) NearlyFull() bool {
	return m.LikelyQuota() > 0 && float64(m.DBSize) >= nearlyFull*float64(m.LikelyQuota())
}

// spaceAdvice says how to make room in the member's database.
func (m Member) spaceAdvice() advice.Text {
	if m.DBInUse > 0 && m.DBInUse < m.DBSize*3/4 {
		return advice.Textf("defragment it: %s", advice.Run("suffrage db defrag"))
	}
	return advice.Textf("see what fills it: %s", advice.Run("suffrage db status"))
}

// repairAdvice is the way out of the alarm NOSPACE.
var repairAdvice = advice.Textf("make room and clear the alarm: %s", advice.Sudo("suffrage db repair"))

// largestWrite is above etcd's default limit for a request. The write that raises the alarm is not stored.
const largestWrite = 2 << 20

// DatabaseOnDisk returns the size and the quota of a K3s server's database, as its agent reports them. It needs
// no etcd. Both are 0 if they are unknown. A negative quota is no limit.
func (h Host) DatabaseOnDisk() (size, quota int64) {
	d := h.Facts.K3sDatabase
	if d == nil || !h.Reachable {
		return 0, 0
	}
	return d.Size, cmp.Or(d.Quota, defaultQuota)
}

// longestK3sStart allows for a server that defragments a large database before its first write.
const longestK3sStart = 5 * time.Minute

// StoppedByQuota returns the K3s servers that do not serve, and whose database file has reached its quota. It leaves
// out a server that keeps running, because that one is silent for another reason, such as a closed port.
//
// K3s exits when it cannot renew its leases, and at each start if it cannot save its bootstrap data. So a full
// database keeps restarting it, and its etcd may never run for long enough to report the alarm.
func (v View) StoppedByQuota() []string {
	return v.hostsThat(func(h Host) bool {
		size, quota := h.DatabaseOnDisk()
		isFenced := h.server() != nil && h.server().Barred()
		mayVote := len(v.Members) == 0 && !isFenced || v.VoterOn(h.Name) != nil
		keepsRunning := h.Facts.K3sStarted != 0 && v.At.Sub(time.UnixMicro(h.Facts.K3sStarted)) > longestK3sStart
		return quota > 0 && size >= quota-largestWrite && mayVote && !keepsRunning && !v.voterAnswers(h.Name)
	})
}

// fullServersAdvice is the next step for servers of StoppedByQuota.
func fullServersAdvice(hosts []string) advice.Text {
	return advice.Textf("K3s cannot run on %s, because the database there has reached its quota; %s", joinNames(hosts), repairAdvice)
}

// operationRoom is the space for an operation's own records. Each step and each renewal of the
// Lease stores the journal again. This allows for 256 writes of 8 KiB.
const operationRoom = 2 << 20

// guardDatabaseRoom refuses an operation whose records could fill the database. That would stop
// all writes, and leave the operation half done. The outgoing voter counts too, because one full
// member raises the alarm for all. etcd compares the quota with the file's size, not with the part
// in use. Before 3.6 it does not report its quota.
func guardDatabaseRoom(in Inputs) []Refusal {
	if len(in.View.Alarms) > 0 {
		return nil // guardAlarms reports it
	}
	var out []Refusal
	for _, m := range respondingVoters(in.View) {
		if left := max(0, m.Quota-m.DBSize); m.Quota > 0 && left < operationRoom {
			out = append(out, owner(DatabaseFull, m.Label(),
				fmt.Sprintf("%s's database has %d KiB left of %s, but an operation's records need %s",
					m.Label(), left>>10, formatBytes(m.Quota), formatBytes(operationRoom)),
				advice.Textf("%s (docs/reference/refusals.md#database-full)", m.spaceAdvice())).
				withFigure("database_free", left, operationRoom, "B").about("quota"))
		}
	}
	return out
}

// Growth is how the part of a database that is in use has changed.
type Growth struct {
	// Bytes were added during Over. They are negative if the database has shrunk.
	Bytes int64            `json:"bytes"`
	Over  fitness.Duration `json:"over"`
	// FullIn is the time until the quota is reached at that rate, at most ten years. It is null if the
	// database does not grow, or if its quota is unknown.
	FullIn *fitness.Duration `json:"full_in"`
}

// Growth compares the member's database with the oldest size that a controller recorded. It returns nil
// if there is none that is an hour old.
func (v View) Growth(m Member) *Growth {
	const longest = 10 * 365 * 24 * time.Hour
	if v.Data == nil || len(v.Data.Sizes) == 0 || m.DBInUse == 0 {
		return nil
	}
	first := v.Data.Sizes[0]
	g := Growth{Bytes: m.DBInUse - first.InUse, Over: fitness.Duration(v.At.Sub(first.At))}
	if g.Over.Std() < time.Hour {
		return nil
	}
	if quota := m.LikelyQuota(); g.Bytes > 0 && quota > 0 {
		left := float64(max(0, quota-m.DBInUse)) / float64(g.Bytes) * float64(g.Over)
		g.FullIn = new(fitness.Duration(min(left, float64(longest))))
	}
	return &g
}

func (g Growth) String() string {
	if g.Bytes <= 0 {
		return "it has not grown for " + text.HoursOrDays(g.Over.Std())
	}
	phrase := fmt.Sprintf("it grew by %s in %s", formatBytes(g.Bytes), text.HoursOrDays(g.Over.Std()))
	if g.FullIn != nil {
		phrase += ", and at that rate it is full in " + text.HoursOrDays(g.FullIn.Std())
	}
	return phrase
}

// Saver is a voter of which a snapshot can be saved, if possible one with room, and not the leader; "" if there is
// none. Its agent saves it, except where somebody else runs etcd.
func Saver(in Inputs) (host string) {
	for _, m := range in.View.Voters() {
		h := in.View.host(m.Host)
		agent := !in.Policy.Distro().MovesVotes || h != nil && h.Reachable && h.Facts.Server != nil
		if !m.Responding || !agent || in.View.isDamaged(m.Host) {
			continue
		}
		hasRoom := in.View.hasSnapshotRoom(m.Host)
		if host == "" || hasRoom {
			host = m.Host
		}
		if hasRoom && m.ID != in.View.Leader() {
			return host
		}
	}
	return host
}

// hasSnapshotRoom reports whether a voter's snapshot keeps its disk away from the kubelet's eviction limit. It is true
// if the agent does not say.
func (v View) hasSnapshotRoom(voter string) bool {
	h := v.host(voter)
	return h == nil || h.Facts.SnapshotRoom == nil ||
		!slices.ContainsFunc(v.Members, func(x Member) bool { return x.Host == voter && x.DBSize > *h.Facts.SnapshotRoom })
}
