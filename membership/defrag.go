package membership

import "fmt"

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

// CanRepair says why a member of a full database must not be defragmented now: another voter is about to
// go away, or is away for a time.
//
// It asks the guards for stopping a voter. But nothing else can be done while etcd refuses writes, so only
// the refusals count that end by themselves. A dead voter, for one, can be removed only after the repair.
func CanRepair(in Inputs, m Member) []Refusal {
	if why := in.View.whyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	if d := in.Downtime; d != nil && (d.Host == m.Host || in.View.isMaintenanceOver(*d)) {
		in.Downtime = nil
	}
	refusals := assess(in).checkGuards(change{kind: GoDown, leaves: &m}, stopping)
	return finalizeRefusals(only(refusals, func(r Refusal) bool {
		switch r.Code {
		case DownOnPurpose:
			return r.Kind == Hold && in.View.voterOn(r.Subject) != nil
		case PairUnreachable:
			return true
		case VoterNotResponding: // the owner has confirmed a plan that names the silent members
			return in.View.voterAnswers(r.Subject)
		}
		return false
	}), in)
}

// isMaintenanceOver reports whether a host's maintenance is over in fact. A full database cannot record its end.
func (v View) isMaintenanceOver(d Downtime) bool {
	h := v.host(d.Host)
	rebooted := h != nil && h.Reachable && d.Boot != "" && h.Facts.System.BootID != d.Boot
	return v.voterAnswers(d.Host) && (rebooted || d.Task == string(Defragment))
}
