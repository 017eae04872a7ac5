package agent

import (
	"path/filepath"
	"time"

	"suffrage/fitness"
)

// WriteRecord saves a record with one absence and one window.
func WriteRecord(dir string, now time.Time) error {
	s := newStore(now.UnixMicro)
	s.record.orderedUntil = now.Add(time.Minute).UnixMicro()
	s.record.absences = []fitness.Absence{{From: now.Add(-time.Hour), To: now, Cause: fitness.Stalled}}
	s.record.summaries[seriesKey{fitness.RTT, "h2"}] = []fitness.Summary{{At: now.UnixMicro(), Mean: 20, Figure: 35}}
	return (&recordFile{path: filepath.Join(dir, recordName), bootID: "boot-1", store: s}).save()
}
