package membership

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// A member that defragments keeps its vote, but serves no request until it has copied its database.

// A database is worth defragmenting from these values on. They are OpenShift's
// (openshift/enhancements#836).
const (
	fragmentedPercent = 45
	fragmentedSize    = 100 << 20
)

// Fragmented reports whether a database file of this size is worth defragmenting. An inUse of 0
// means unknown.
func Fragmented(size, inUse int64) bool {
	return inUse > 0 && size >= fragmentedSize && (size-inUse)*100 >= size*fragmentedPercent
}

// safeDefrag are the first releases of etcd, by minor version, without a known fault in
// defragmentation. Source: etcd's changelogs. The last fault decides:
//
//	etcd-io/etcd#11613  3.4.4                   a file left by an earlier attempt corrupts the data
//	etcd-io/etcd#14733  3.5.6                   after a crash, entries are applied twice
//	etcd-io/etcd#18810  3.4.35, 3.5.17          a full disk crashes the member
//	etcd-io/etcd#20271  3.4.38, 3.5.23, 3.6.5   a snapshot from the leader corrupts the data
//
// No check beforehand rules out the last one: a member can fall behind while it defragments.
var safeDefrag = []string{"3.4.38", "3.5.23", "3.6.5"}

// DefragUnsafe says why this version of etcd must not be defragmented while it runs, or returns "".
func DefragUnsafe(etcdVersion string) (reason string) {
	if toSemver(etcdVersion) == "" {
		return fmt.Sprintf("nobody knows whether etcd %.40q defragments safely", etcdVersion)
	}
	if fixed := nextFixedRelease(safeDefrag, etcdVersion); fixed != "" {
		return fmt.Sprintf("etcd %s can corrupt its data while it defragments (etcd-io/etcd#20271, fixed in %s)", etcdVersion, fixed)
	}
	return ""
}

// DefragTask is the task of a host that is in maintenance to defragment.
const DefragTask = "defrag"

// Defrag is a defragmentation of one voter after the other, as its guards see it.
type Defrag struct {
	// By is the name under which its hosts are in maintenance.
	By                    string
	Automatic, AllowPause bool
	// Left are the hosts that have yet to defragment, and Done those that have.
	Left, Done []string
	// Next is the host that would begin now. It is empty while one is under way.
	Next string
}

// Refusals say why the defragmentation cannot begin or continue now.
func (d Defrag) Refusals(in Inputs) []Refusal {
	if why := in.View.WhyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	var refusals []Refusal
	if h := in.View.host(Saver(in)); d.Automatic && h != nil && h.Facts.ScheduledSnapshot == nil {
		refusals = append(refusals, owner(DiskSpace, h.Name,
			h.Name+" has no snapshot schedule, so nothing would delete the daily snapshots",
			advice.Textf("set snapshots.at; or defragment it yourself: %s", advice.Run("suffrage db defrag"))))
	}
	a := assess(in)
	for _, host := range d.Left {
		refusals = append(refusals, in.checkDefragNeeds(host)...)
		refusals = append(refusals, guardUnsteadyVoters(a, change{kind: GoDown, leaves: in.View.VoterOn(host)})...)
	}
	if len(refusals) == 0 && d.Next != "" {
		return d.HostRefusals(in, d.Next)
	}
	return finalizeRefusals(refusals, in)
}

// checkDefragNeeds requires that a voter's etcd can defragment safely, and that its disk has room for a copy of
// the database. Without agents nobody sees the disk.
func (in Inputs) checkDefragNeeds(host string) (refusals []Refusal) {
	m, h := in.View.VoterOn(host), in.View.host(host)
	if m == nil || h == nil || !m.Responding {
		return nil // the guards report it
	}
	if why := DefragUnsafe(m.Version); why != "" {
		next := advice.Textf("upgrade etcd on %s%s", host, whatRuns)
		if in.Policy.Distro().Embedded {
			next = advice.Textf("upgrade K3s on %s%s", host, whatRuns)
		}
		refusals = append(refusals, owner(UnsafeVersion, host, "on "+host+", "+why, next))
	}
	switch need := m.DBInUse + m.DBInUse/10 + logRoom; {
	case !h.Reachable:
	case h.Facts.Disk == "":
		refusals = append(refusals, hold(DiskSpace, host, host+"'s free disk space is unknown", explainAdvice(host)))
	case h.Facts.DiskFree < need:
		refusals = append(refusals, owner(DiskSpace, host,
			fmt.Sprintf("%s's disk has %s free, but a copy of the database and the log need %s",
				host, formatBytes(h.Facts.DiskFree), formatBytes(need)),
			advice.Textf("free some disk space on %s; to see the sizes: %s", host,
				advice.Run("suffrage db status"))).withFigure("disk_free", h.Facts.DiskFree, need, "B"))
	}
	return refusals
}

// HostRefusals say why a host cannot defragment now. It must be able to go down, and be healthy itself.
func (d Defrag) HostRefusals(in Inputs, host string) []Refusal {
	refusals := CanGoDown(in, host, d.By)
	if !in.View.IsUsable() {
		return refusals
	}
	refusals = only(refusals, func(f Refusal) bool {
		if f.Code == StartWouldFail { // a defragmentation restarts nothing
			return false
		}
		// A member that was silent only because it defragmented has not restarted. To wait for the
		// comparison of a big database would cost a quarter of an hour for each.
		defragmented := slices.Contains(d.Done, f.Subject)
		return !(f.Code == DataUncompared && defragmented) && !(f.Code == NoTolerance && d.AllowPause)
	})
	for i := range refusals {
		if refusals[i].Code == NoTolerance {
			refusals[i].SetNext(advice.Textf("to let clients wait while it defragments: %s",
				advice.Run("suffrage db defrag --allow-pause")))
		}
	}
	if len(refusals) == 0 {
		refusals = CheckHostIsBack(in, host)
	}
	// etcd would wait for the end of the snapshot, and serve nothing meanwhile.
	if h := in.View.host(host); h != nil && h.Reachable && h.Facts.ScheduledSnapshot != nil && h.Facts.ScheduledSnapshot.Running {
		refusals = append(refusals, hold(SnapshotDue, host, host+" is saving its scheduled snapshot", "wait until it is saved"))
	}
	return finalizeRefusals(append(refusals, in.checkDefragNeeds(host)...), in)
}

// BlocksDefrag reports whether a refusal is about defragmentation, and waiting does not lift it.
func BlocksDefrag(f Refusal) bool {
	return f.Kind == Owner && slices.Contains([]Code{NoTolerance, UnsafeVersion, VersionSkew, DiskSpace}, f.Code)
}

// MayDefragAutomatically reports whether the controller may begin a defragmentation.
func (in Inputs) MayDefragAutomatically() bool {
	return in.Policy.Defrag && in.Policy.Mode == Active && in.MayRunUnattended()
}

// Fragmentation describes the first voter that is worth defragmenting, or returns "".
func Fragmentation(v View) string {
	m := lists.Find(respondingVoters(v), func(m Member) bool { return Fragmented(m.DBSize, m.DBInUse) })
	if m == nil {
		return ""
	}
	return fmt.Sprintf("the database of %s uses %s of its %s", m.Label(), formatBytes(m.DBInUse), formatBytes(m.DBSize))
}

// defragOfAllVoters is the defragmentation that the controller would begin.
func defragOfAllVoters(v View) Defrag {
	d := Defrag{By: ByController, Automatic: true, Left: v.hostsThat(func(h Host) bool { return v.VoterOn(h.Name) != nil })}
	if len(d.Left) > 0 { // what blocks one voter for good blocks them all
		d.Next = d.Left[0]
	}
	return d
}

// MayRunUnattended reports whether reboots and defragmentation may begin without the owner now.
func (in Inputs) MayRunUnattended() bool {
	mode := in.knownMode()
	return !in.View.IsClusterReplaced() && mode != UnknownMode && mode != DryRun && !in.Policy.IsPaused()
}

// WhyOnlyByHand says why no host reboots by itself. Call it only if MayRunUnattended is false.
func WhyOnlyByHand(in Inputs) string {
	switch {
	case in.View.IsClusterReplaced():
		return "no host reboots by itself after a restore"
	case in.knownMode() == UnknownMode:
		return "no host reboots by itself while etcd cannot be read"
	case in.Policy.Mode == DryRun:
		return "no host reboots by itself in dry-run"
	}
	return advice.Textf("no host reboots by itself while Suffrage is paused by %s: %s",
		in.Policy.Paused.By, advice.Run("suffrage resume")).Plain()
}
