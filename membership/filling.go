package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
)

// nearlyFull is the share of its quota at which a database gets a warning. At the quota every
// write fails, and the owner needs some time to make room.
const nearlyFull = 0.8

// Filling warns of voters whose database or disk is nearly full. The decision has the same
// warnings, and `suffrage status` begins with them.
func Filling(in Inputs) []string { return assess(in).filling() }

// filling is Filling for one assessment.
func (a *assessment) filling() []string {
	var out []string
	for _, m := range responding(a.in.View) {
		if m.Quota <= 0 || float64(m.DBSize) < nearlyFull*float64(m.Quota) {
			continue
		}
		out = append(out, fmt.Sprintf("the database of %s has reached %d %% of its quota, and at 100 %% every write fails: %s (docs/refusals.md#alarm); it has %s of %s, and %s are in use%s",
			m.Label(), 100*m.DBSize/m.Quota, m.spaceAdvice(), size64(m.DBSize), size64(m.Quota), size64(m.DBInUse), a.in.growth(m)))
	}
	for _, v := range a.voters {
		if h := a.hosts[v]; h.Reachable && h.Facts.Disk != "" && h.Facts.DiskFree < 2*logRoom {
			next := "free some space there"
			if a.in.Open == nil { // an open operation would refuse the swap
				next += ", or take its vote: " + a.in.swapOut(v, "STANDBY")
			}
			out = append(out, fmt.Sprintf("the disk of %s has %s free, and its etcd stops if its next log file of 64 MiB does not fit: %s", v, size64(h.Facts.DiskFree), next))
		}
	}
	return out
}

// spaceAdvice says how to make room in the member's database.
func (m Member) spaceAdvice() string {
	if m.DBInUse > 0 && m.DBInUse < m.DBSize*3/4 {
		return "defragment it: etcdctl defrag"
	}
	return "raise the quota, or delete keys and compact"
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
	for _, m := range responding(in.View) {
		if left := max(0, m.Quota-m.DBSize); m.Quota > 0 && left < operationRoom {
			out = append(out, owner(DatabaseFull, m.Label(), fmt.Sprintf("its database has %d KiB left of %s, but an operation's records need %s", left>>10, size64(m.Quota), size64(operationRoom)),
				m.spaceAdvice()+" (docs/refusals.md#database-full)").with("database_free", left, operationRoom, "B"))
		}
	}
	return out
}

// growth says how fast a database grows, and when it is full at that rate.
func (in Inputs) growth(m Member) string {
	if in.View.Data == nil || len(in.View.Data.Sizes) == 0 {
		return ""
	}
	first := in.View.Data.Sizes[0]
	grown, took := m.DBInUse-first.InUse, in.Now.Sub(first.At)
	switch {
	case took < time.Hour:
		return ""
	case grown <= 0:
		return fmt.Sprintf("; it has not grown for %s", hours(took))
	}
	left := time.Duration(float64(m.Quota-m.DBInUse) / float64(grown) * float64(took))
	return fmt.Sprintf("; it grew by %s in %s, and at that rate it is full in %s", size64(grown), hours(took), hours(left))
}

// hours is a long duration in words.
func hours(d time.Duration) string {
	if d < 48*time.Hour {
		return fmt.Sprintf("%d h", max(1, int(d.Hours())))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

func size64(n int64) string { return fitness.Figure(n).Text("B") }
