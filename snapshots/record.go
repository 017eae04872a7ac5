package snapshots

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/durable"
	"suffrage/internal/rules/retention"
)

const (
	// saveSuffix ends the name of a snapshot's record, NAME.db.json.
	saveSuffix = ".json"
	// markerSuffix ends the name of a hidden, empty file, .NAME.db.here. It says that the snapshot was saved in this directory.
	// The owner copies a snapshot with its record, and leaves the marker behind.
	markerSuffix = ".here"
	// maxRecord bounds a record, in bytes.
	maxRecord = 64 << 10
)

// saveRecord has what a snapshot cannot tell about itself. It is on the disk before the snapshot has its name, and never changes.
type saveRecord struct {
	Kind     retention.Kind `json:"kind"`
	Member   string         `json:"member,omitempty"`
	Doubt    Doubt          `json:"doubt,omitempty"`
	NoQuorum bool           `json:"no_quorum,omitempty"`
	// HasMarker is set if a marker was written with it. Stored records may have none.
	HasMarker bool `json:"marker,omitempty"`
	retention.Stamp
}

// DoubtOf returns why a snapshot file is suspect, by the record beside it. It returns "" for a good snapshot, and for any other
// file. A bundle has its doubt inside.
func DoubtOf(path string) Doubt {
	if _, err := ParseName(filepath.Base(path)); err != nil {
		return ""
	}
	return readRecord(path).Doubt
}

// readRecord returns the record of a snapshot that this package has named. A snapshot without a record, or without its marker, is
// the owner's. If the record cannot be read, the snapshot has no kind. Neither is ever deleted.
func readRecord(snapshot string) saveRecord {
	var r saveRecord
	f, err := os.OpenFile(snapshot+saveSuffix, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Lstat(snapshot + recordSuffix); !errors.Is(err, fs.ErrNotExist) {
			return saveRecord{Kind: retention.Operation}
		}
		return saveRecord{Kind: retention.Owner}
	}
	if err == nil {
		err = errors.Join(json.NewDecoder(io.LimitReader(f, maxRecord)).Decode(&r), f.Close())
	}
	if err != nil {
		return saveRecord{Doubt: unreadableRecord}
	}
	r.Doubt = r.Doubt.OrNoQuorum(r.NoQuorum)
	if _, err := os.Lstat(markerOf(snapshot)); r.HasMarker && err != nil {
		r.Kind, r.Stamp = retention.Owner, retention.Stamp{} // the stamps of another directory mean nothing here
	}
	return r
}

func markerOf(snapshot string) string {
	return filepath.Join(filepath.Dir(snapshot), "."+filepath.Base(snapshot)+markerSuffix)
}

// listRecorded returns the snapshots in a directory that have a record, with only their paths, revisions and records. Unlike
// list it opens no other file, because the directory may be any of the owner's.
func listRecorded(dir string) (files []File, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name, isRecord := strings.CutSuffix(e.Name(), saveSuffix)
		if n, err := ParseName(name); isRecord && err == nil {
			path := filepath.Join(dir, name)
			files = append(files, File{Path: path, Revision: n.Revision, record: readRecord(path)})
		}
	}
	return files, err
}

// nextStamp returns the stamp of a snapshot that is saved after these.
func nextStamp(files []File, uptime time.Duration) retention.Stamp {
	var last retention.Stamp
	for _, f := range files {
		if f.record.Elapsed > last.Elapsed {
			last = f.record.Stamp
		}
	}
	return last.Next(uptime)
}

// write stamps the record, and puts it beside a snapshot that is about to get its name. The caller holds the directory's lock.
func (r saveRecord) write(snapshot string) error {
	var uptime unix.Timespec
	earlier, err := listRecorded(filepath.Dir(snapshot))
	if err := errors.Join(err, unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime)); err != nil {
		return fmt.Errorf("write its record: %w", err)
	}
	r.Stamp = nextStamp(earlier, time.Duration(uptime.Nano()))
	if r.HasMarker = r.Kind != retention.Owner; r.HasMarker {
		if err := durable.WriteFile(markerOf(snapshot), nil, 0o644); err != nil {
			return err
		}
	}
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return durable.WriteFile(snapshot+saveSuffix, append(data, '\n'), 0o644) // the agent reads what root has written
}

// isOrphanedRecord reports whether a file is the record or marker of a snapshot that is gone, or that never got its name.
func isOrphanedRecord(dir, name string) bool {
	snapshot, isRecord := strings.CutSuffix(name, saveSuffix)
	if hidden, isHidden := strings.CutPrefix(name, "."); isHidden {
		snapshot, isRecord = strings.CutSuffix(hidden, markerSuffix)
	}
	if _, err := ParseName(snapshot); !isRecord || err != nil {
		return false
	}
	_, err := os.Lstat(filepath.Join(dir, snapshot))
	return errors.Is(err, fs.ErrNotExist)
}
