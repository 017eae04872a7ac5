package event

import (
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// HostBackup is what a host reports about its backups, without the copies on hosts that have left the fleet.
type HostBackup struct {
	fitness.BackupFacts
	Host string
	// Expected: the owner relies on it, because the host has a key and a schedule, or has sent a backup.
	Expected bool
}

// Backups returns those of the hosts that answer. An agent takes a minute to notice that a holder has left, and an
// older one takes until its next backup.
func Backups(hosts []membership.Host) (all []HostBackup) {
	hasLeft := func(place string) bool { // the name of a bucket is a URL
		return !strings.Contains(place, "://") && !slices.ContainsFunc(hosts, func(h membership.Host) bool { return h.Name == place })
	}
	for _, h := range hosts {
		if !h.Reachable || h.Facts.Backup == nil {
			continue
		}
		b := HostBackup{BackupFacts: *h.Facts.Backup, Host: h.Name}
		b.Expected = b.HasKey && h.Facts.ScheduledSnapshot != nil || b.Sent != 0
		if b.Places = slices.DeleteFunc(slices.Clone(b.Places), hasLeft); len(b.Places) == 0 {
			b.Sent = 0
		}
		all = append(all, b)
	}
	return all
}

// addMissingBackup covers the cases in which no host reports a failure: the holders are gone, or the hosts with a key.
func (f *Findings) addMissingBackup(r Round) {
	var recorded, newest time.Time // by etcd, and by the hosts
	if r.BackupSent != nil {
		recorded = *r.BackupSent
	}
	isSilent := func(h membership.Host) bool { return !h.Reachable }
	expected := !recorded.IsZero() && !slices.ContainsFunc(r.Inputs.View.Hosts, isSilent) // a silent host may know of a copy
	for _, b := range Backups(r.Inputs.View.Hosts) {
		expected = expected || b.Expected
		if sent := time.UnixMicro(b.Sent); b.Sent > 0 && sent.After(newest) {
			newest = sent
		}
	}
	isOverdue := func(t time.Time) bool { return r.Inputs.Now.Sub(t) > fitness.BackupOverdue }
	next := advice.Textf("on a voter, see whether it has a key: %s; then: %s",
		advice.Sudo("suffrage snapshot key").There(), advice.Sudo("suffrage snapshot backup"))
	switch {
	case slices.ContainsFunc(f.Problems, func(p Notice) bool { return p.Kind == BackupFailed }): // that failure says more
	case !recorded.IsZero() && isOverdue(recorded) && isOverdue(newest):
		last := slices.MaxFunc([]time.Time{recorded, newest}, time.Time.Compare)
		addProblem(f, BackupFailed, "", "backups have stopped", "The last scheduled one is from "+last.UTC().Format(time.DateOnly)+".", next)
	case expected && newest.IsZero():
		addProblem(f, BackupFailed, "", "no host reports a backup", "No host that answers knows of a copy on another host or in a bucket.", next)
	case !isOverdue(newest): // a host knows of a recent copy
		return
	case r.BackupSent != nil && (recorded.IsZero() || !newest.IsZero()): // etcd says that none is due, or knows of a recent one
		return
	}
	f.undecided = append(f.undecided, ID{BackupFailed, ""})
}
