package incidentlog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/unknown"
)

// The file has two slots of a fixed size. A save overwrites the older one, so it needs no free space, and a power cut can tear only
// that slot. Each slot is a JSON object and spaces.
const (
	slotSize = MaxBytes
	fileSize = 2 * slotSize
	// maxSaved leaves room for the slot's own fields, and for those that only an answer has.
	maxSaved = MaxBytes - 2<<10
)

type slot struct {
	// Number grows with each save.
	Number uint64 `json:"number"`
	// CRC32 covers the number too, or a torn save could make an old record the newest.
	CRC32  uint32          `json:"crc32"`
	Record json.RawMessage `json:"record"`
}

func newSlot(number uint64, record []byte) slot {
	return slot{number, crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %s", number, record)), record}
}

// file keeps a record across restarts. It is for one goroutine.
type file struct {
	path string
	// newest is the slot with the last good save, and number is that save's.
	newest int
	number uint64
	stored []byte // the record's fields, also those of later versions
}

// load returns the newest record that is intact.
func (f *file) load() (Record, error) {
	data, err := f.read()
	if err != nil {
		return Record{}, err
	}

	var newest json.RawMessage
	for i, part := range [][]byte{data[:slotSize], data[slotSize:]} {
		var s slot
		isIntact := json.Unmarshal(part, &s) == nil && s.CRC32 == newSlot(s.Number, s.Record).CRC32
		if isIntact && s.Number > f.number {
			newest, f.newest, f.number = s.Record, i, s.Number
		}
	}
	if newest == nil {
		return Record{}, errors.New("both of its copies are damaged")
	}
	return f.decode(newest)
}

func (f *file) read() ([]byte, error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	opened, err := os.Open(f.path)
	if err != nil {
		return nil, err
	}
	defer opened.Close() //nolint:errcheck // it is open only for reading

	data := make([]byte, fileSize)
	_, err = io.ReadFull(opened, data)
	return data, err
}

// check returns nil if the file has its slots.
func (f *file) check() error {
	info, err := os.Lstat(f.path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || info.Size() != fileSize {
		return fmt.Errorf("it is not a regular file of %d bytes", fileSize)
	}
	return nil
}

func (f *file) decode(data []byte) (Record, error) {
	var r Record
	var fields struct {
		List []json.RawMessage `json:"list"`
	}
	if err := errors.Join(json.Unmarshal(data, &r), json.Unmarshal(data, &fields)); err != nil {
		return Record{}, err
	}
	f.stored = data

	for i := range r.List {
		// The file does not say how bad its evidence is, so that stays.
		r.List[i].stored, r.List[i].severity = fields.List[i], math.Inf(1)
	}
	return r.Clean(), nil
}

// save returns when the record is on the disk.
func (f *file) save(r Record, now time.Time) error {
	record, err := f.encodeWithin(r, now)
	if err != nil {
		return err
	}
	data, err := json.Marshal(newSlot(f.number+1, record))
	if err != nil {
		return err
	}

	content := bytes.Repeat([]byte{' '}, fileSize)
	target := 1 - f.newest
	copy(content[target*slotSize:], data)

	if f.check() != nil {
		err = durable.WriteFile(f.path, content, 0o600)
	} else {
		err = overwrite(f.path, content[target*slotSize:][:slotSize], int64(target*slotSize))
	}
	if err == nil {
		f.newest, f.number = target, f.number+1
	}
	return err
}

// overwrite replaces a slot. It leaves out the spaces that are there already, because most records fill only one block.
func overwrite(path string, content []byte, offset int64) error {
	opened, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}

	old := make([]byte, len(content))
	if _, err := opened.ReadAt(old, offset); err == nil {
		content = content[:max(len(bytes.TrimRight(old, " ")), len(bytes.TrimRight(content, " ")))]
	}

	_, err = opened.WriteAt(content, offset)
	return errors.Join(err, opened.Sync(), opened.Close())
}

// encodeWithin drops incidents until the record fits a slot.
func (f *file) encodeWithin(r Record, now time.Time) ([]byte, error) {
	h := history{dropped: r.Dropped, incidents: slices.Clone(r.List)}
	for {
		r.List, r.Dropped = h.incidents, h.dropped
		data, err := f.encode(r)
		switch {
		case err != nil || len(data) <= maxSaved:
			return data, err
		case len(h.incidents) == 0:
			return nil, fmt.Errorf("the fields of another version fill %s", f.path)
		}
		h.dropOne(now)
	}
}

// encode keeps the unknown fields. Each incident has its own, because the list is sorted again.
func (f *file) encode(r Record) ([]byte, error) {
	list := []json.RawMessage{}
	for _, i := range r.List {
		i.Ongoing = false
		text, err := unknown.Keep(i.stored, i)
		if err != nil {
			return nil, err
		}
		list = append(list, text)
	}

	return unknown.Keep(f.stored, struct {
		Record
		List []json.RawMessage `json:"list"`
	}{r, list})
}
