package incidentlog

import (
	"reflect"
	"slices"
	"time"
)

const (
	// saveGap is the time between two saves while an incident only goes on.
	saveGap = time.Minute
	// newsGap is the shortest time between two saves. News are saved so soon, because a power cut or a hard reset may follow.
	newsGap = 5 * time.Second
)

// saver writes the record when it has changed. A healthy host writes it once in its life.
type saver struct {
	*Recorder
	file  file
	saved *Record // nil until the file has one
	tried time.Time
}

func (s *saver) saveIfDue() {
	if isRecent(s.tried, newsGap) {
		return
	}

	record := s.Record()
	isUrgent := record.Unsaved == "" && (s.saved == nil || hasNews(*s.saved, record))
	if isUrgent || !isRecent(s.tried, saveGap) {
		s.saveIfChanged(record)
	}
}

// hasNews reports whether an incident has begun, or has had its first exit.
func hasNews(before, after Record) bool {
	return slices.ContainsFunc(after.List, func(i Incident) bool {
		return !slices.ContainsFunc(before.List, func(old Incident) bool {
			isSame := old.Cause == i.Cause && old.isWithin(0, i)
			hasFirstExit := old.Exits == nil && i.Exits != nil
			return isSame && !hasFirstExit
		})
	})
}

func (s *saver) saveIfChanged(record Record) {
	record.Unsaved = ""
	for i := range record.List {
		record.List[i].Ongoing = false
	}

	// What has expired may stay in the file.
	if s.saved != nil && isPartOf(record, *s.saved) {
		return
	}

	err := s.file.save(record, now())
	s.tried = now()
	if err == nil {
		s.saved = &record
	}

	s.mu.Lock()
	failedBefore := s.unsaved != nil
	s.unsaved = err
	s.mu.Unlock()

	if err != nil && !failedBefore {
		s.o.Log.Warn("cannot save this host's incidents; check the disk, or a restart of the agent loses them", "err", err)
	}
}

func isPartOf(record, saved Record) bool {
	return !slices.ContainsFunc(record.List, func(i Incident) bool {
		return !slices.ContainsFunc(saved.List, func(old Incident) bool { return old.From.Equal(i.From) && reflect.DeepEqual(old, i) })
	})
}
