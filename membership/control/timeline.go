package control

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

// TimelineSuffix ends the names of a timeline's files. There is one file for each day (UTC).
const TimelineSuffix = ".timeline.jsonl"

// OutlookSuffix ends the name of the file with the outlooks of a day's moments.
const OutlookSuffix = ".outlook.jsonl"

// timelineDays is how many days the MaxBytes have to last, at least.
const timelineDays = 32

// Timeline keeps a moment whenever a round says something new, and otherwise about one a
// minute. After weeks of dry-run, `suffrage report` is made from these.
//
// The directory never has more than MaxBytes of them: the oldest day goes first. Two rules make
// that last for weeks. A large fleet has fewer regular moments, which take at most MaxBytes/64
// a day. And a decision that changes back and forth is not written each time, and not at all
// once the day has taken MaxBytes/32. Changes counts what is left out.
//
// A line is not synced, so a power cut may cost the last half minute. A half-written line is
// cut off before the next one is written.
type Timeline struct {
	Dir      string
	MaxBytes int64

	last    timeline.Moment // the last one that was written
	every   time.Duration   // the longest time to the next one
	tried   time.Time       // when a write was last tried
	key     string
	changes int
	worst   map[string]timeline.Reach
}

// Begin forgets the earlier moments, so the next round is written.
func (t *Timeline) Begin() { *t = Timeline{Dir: t.Dir, MaxBytes: t.MaxBytes} }

// Note looks at one round, and writes its moment if one is due.
func (t *Timeline) Note(in membership.Inputs, d membership.Decision) error {
	m := timeline.MomentOf(in, d)
	if k := d.Key(); k != t.key {
		t.key = k
		t.changes++
	}
	m.Worsen(t.worst)
	t.worst = m.Figures
	if !t.isDue(m, in.Policy.Window()) {
		return nil
	}
	t.tried = m.At
	m.Changes = t.changes
	outlook, err := m.Outlook.Line()
	if err != nil {
		return err
	}
	line, err := t.encodeMoment(&m, in.Policy.Window(), len(outlook))
	if err == nil && outlook != nil { // first: readers ignore an outlook without its moment
		err = t.appendLine(t.dayFilePath(m.At, OutlookSuffix), outlook)
	}
	if err == nil {
		err = t.appendLine(t.dayFilePath(m.At, TimelineSuffix), line)
	}
	if err != nil {
		return err
	}
	t.last, t.changes, t.worst = m, 0, nil
	return nil
}

// isDue reports whether the moment has to be written. It has to if nothing was written yet, if
// the last write is too long ago, or if something changed and the last write is not just now.
// It also has to if the clock was set back.
func (t *Timeline) isDue(m timeline.Moment, window time.Duration) bool {
	age := m.At.Sub(t.tried)
	switch {
	case t.tried.IsZero() || age < 0 || age >= t.every:
		return true
	case m.Same(t.last) && t.changes == 0:
		return false
	}
	return age >= regularInterval(window)/6 && t.sizeOfDay(m.At) < t.MaxBytes/timelineDays
}

// regularInterval is the time between two moments while nothing changes: five in a window.
func regularInterval(window time.Duration) time.Duration {
	return min(max(window/5, time.Second), time.Minute)
}

// encodeMoment returns the moment as a line, and sets the interval to the next one so that the day's
// budget lasts. The line says when the next one comes at the latest. That is twice the interval, because
// a round may be late.
func (t *Timeline) encodeMoment(m *timeline.Moment, window time.Duration, outlookBytes int) ([]byte, error) {
	m.Next = fitness.Duration(2 * max(regularInterval(window), t.every))
	line, err := m.Append(nil)
	if err != nil {
		return nil, err
	}
	affordable := time.Duration(float64(24*time.Hour) * float64(len(line)+outlookBytes) / float64(t.MaxBytes/timelineDays/2))
	t.every = max(regularInterval(window), affordable.Round(time.Second))
	m.Next = fitness.Duration(2 * t.every)
	return m.Append(line[:0])
}

// dayFilePath is the path of one of a day's files.
func (t *Timeline) dayFilePath(at time.Time, suffix string) string {
	return filepath.Join(t.Dir, at.UTC().Format("20060102")+suffix)
}

// sizeOfDay returns the bytes in a day's files so far.
func (t *Timeline) sizeOfDay(at time.Time) (size int64) {
	for _, suffix := range []string{TimelineSuffix, OutlookSuffix} {
		if info, err := os.Stat(t.dayFilePath(at, suffix)); err == nil {
			size += info.Size()
		}
	}
	return size
}

// appendLine appends a line, completely or not at all.
func (t *Timeline) appendLine(path string, line []byte) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("control: keep timeline in %s: %w; free space there, or set controller.records elsewhere", t.Dir, err)
		}
	}()
	if err := os.MkdirAll(t.Dir, 0o750); err != nil {
		return err
	}
	if err := t.pruneOldest(filepath.Base(path), int64(len(line))); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, recordFileMode)
	if err != nil {
		return err
	}
	end, err := truncatePartialLine(f)
	if err == nil {
		_, err = f.WriteAt(line, end)
		if err != nil {
			_ = f.Truncate(end)
		}
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	return err
}

// truncatePartialLine cuts a half-written last line off a file, and returns the new size.
func truncatePartialLine(f *os.File) (int64, error) {
	size, err := f.Seek(0, io.SeekEnd)
	end := size
	buf := make([]byte, 64<<10)
	for err == nil && end > 0 {
		from := max(0, end-int64(len(buf)))
		part := buf[:end-from]
		if _, err = f.ReadAt(part, from); err != nil {
			return 0, err
		}
		if i := bytes.LastIndexByte(part, '\n'); i >= 0 {
			end = from + int64(i) + 1
			break
		}
		end = from
	}
	if err == nil && end < size {
		err = f.Truncate(end)
	}
	return end, err
}

// pruneOldest deletes the files of the oldest days until there is room for more bytes. The files of the
// same day as file stay.
func (t *Timeline) pruneOldest(file string, more int64) error {
	today, _, _ := strings.Cut(file, ".")
	entries, err := os.ReadDir(t.Dir) // sorted by name, which is by day
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		return !strings.HasSuffix(e.Name(), TimelineSuffix) && !strings.HasSuffix(e.Name(), OutlookSuffix)
	})
	sizes := make([]int64, len(entries))
	for i, e := range entries {
		if info, err := e.Info(); err == nil {
			sizes[i] = info.Size()
		}
		more += sizes[i]
	}
	for i, e := range entries {
		if more <= t.MaxBytes || strings.HasPrefix(e.Name(), today) {
			break
		}
		if err := os.Remove(filepath.Join(t.Dir, e.Name())); err != nil {
			return err
		}
		more -= sizes[i]
	}
	return nil
}
