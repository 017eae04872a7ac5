package k3sconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
)

// readCarriedRecord returns nil if the record is missing or damaged. carriedFile then counts as all that was carried.
func readCarriedRecord(dir string) (*additions.CarriedRecord, error) {
	text, err := os.ReadFile(filepath.Join(dir, additions.CarriedRecordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("host: %w", err)
	}

	var record additions.CarriedRecord
	if json.Unmarshal(text, &record) != nil || len(record.Written) == 0 {
		return nil, nil
	}
	return &record, nil
}

// lacksCarriedFile also counts a file without any text, because an editor empties it for a moment.
func lacksCarriedFile(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, carriedFile))
	return err != nil || info.Size() == 0
}

// beginCarriedRecord writes the record and its files before carriedFile is replaced. The record has the digests of both
// the old and the new file then, so a crash does not look like an edit of the owner.
func beginCarriedRecord(f durable.Folder, r additions.Result) error {
	if r.Carried == nil {
		return nil
	}

	_, err := os.Lstat(f.PathOf(carriedDir))
	if err != nil {
		err = errors.Join(os.Mkdir(f.PathOf(carriedDir), 0o700), f.Sync())
	}
	if err != nil {
		return fmt.Errorf("host: make the folder for carried files: %w", err)
	}

	for _, name := range slices.Sorted(maps.Keys(r.Files)) {
		if err := f.WritePrivate(filepath.Join(carriedDir, name), r.Files[name]); err != nil {
			return err
		}
	}
	return writeRecord(f, additions.CarriedRecordFile, r.Carried)
}

// finishCarriedRecord follows the new carriedFile. It removes a record that has ended.
func finishCarriedRecord(f durable.Folder, record *additions.CarriedRecord) error {
	if record != nil {
		newest := record.Written[len(record.Written)-1:]
		return writeRecord(f, additions.CarriedRecordFile, additions.CarriedRecord{Settings: record.Settings, Written: newest})
	}

	if _, err := os.Lstat(f.PathOf(additions.CarriedRecordFile)); err != nil {
		return nil
	}
	return f.At(f.PathOf(carriedDir)).Remove(filepath.Base(additions.CarriedRecordFile))
}

// packSetting returns one setting as another server would send it. ok is false if it cannot travel, or if the servers'
// digests cannot be compared with it.
func (u Unit) packSetting(configDir, dataDir, key string, flags additions.Flags) (p additions.Packed, ok bool) {
	settings := Settings{}
	for flag, values := range flags {
		for _, value := range values {
			settings[flag] = append(settings[flag], Setting{Value: value})
		}
	}

	c := u.newCollector(settings, dataDir)
	c.addSettings()

	_, hasItem := c.Items[key]
	_, hasDefault := defaultOf(key)
	p.Digest = c.Facts().Digests[key]
	isComparable := p.Digest != k3scarry.NotCarried && p.Digest != k3scarry.AnyValue
	if !isComparable || !hasItem && !hasDefault {
		return additions.Packed{}, false
	}

	d := newDelivery(filepath.Join(configDir, carriedDir), []string{key}, c.Items, nil)
	p.Flags, p.Files = additions.Flags{}, d.files
	for flag, values := range d.flags {
		p.Flags[strings.TrimSuffix(flag, "+")] = values
	}
	return p, true
}

// findLasting returns Bundle.Lasting. record is that of this host, and may be nil.
func (r *settingsReader) findLasting(record *additions.CarriedRecord) map[string][]string {
	lasting := map[string][]string{}
	for flag := range equalFlags {
		values := r.settings[flag]
		isCarried := func(v Setting) bool { return filepath.Base(v.From) == carriedFile }
		isUnknown := record == nil && slices.ContainsFunc(values, isCarried)
		if flagTypeOf(flag) != listFlag || len(values) == 0 || isUnknown {
			continue
		}

		var added []string
		for _, v := range values[r.plainValues[flag]:] {
			if !isCarried(v) {
				added = append(added, v.Value)
			}
		}

		if record != nil {
			for _, s := range record.Settings {
				if s.Key == flag {
					added = append(added, s.Lasting...)
				}
			}
		}
		lasting[flag] = additions.SplitItems(added...)
	}
	return lasting
}
