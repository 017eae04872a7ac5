package backup

import (
	"slices"
	"time"

	"suffrage/fitness"
)

// turnTime is how long a first backup waits for each voter before it.
const turnTime = 5 * time.Minute

// Turn lets the voters make their first backups one after the other. At the same time they would load all the
// disks that a write waits for.
type Turn struct{ waitingSince time.Time }

// HasCome reports whether the earlier voters have ended their first backups, or have had their time.
func (t *Turn) HasCome(earlier []fitness.Facts) bool {
	if t.waitingSince.IsZero() {
		t.waitingSince = time.Now()
	}
	if slices.ContainsFunc(earlier, awaitsFirstBackup) && time.Since(t.waitingSince) < time.Duration(len(earlier))*turnTime {
		return false
	}
	t.waitingSince = time.Time{}
	return true
}

func awaitsFirstBackup(f fitness.Facts) bool {
	b := f.Backup
	return b != nil && b.HasKey && f.ScheduledSnapshot != nil && b.Proven == 0 && b.Failed == ""
}
