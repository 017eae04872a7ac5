package control

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/durable"
	"suffrage/membership"
)

// Recorder keeps the inputs of changed decisions, so that `suffrage replay` can decide them
// again. The directory never has more than MaxFiles files or MaxBytes bytes. The oldest files
// go first.
type Recorder struct {
	Dir      string
	MaxFiles int
	MaxBytes int64
}

// inputsSuffix ends the names of the recorder's own files. It never touches others.
const inputsSuffix = ".inputs.json"

// Keep writes the inputs of one decision, completely or not at all.
func (r *Recorder) Keep(in membership.Inputs, d membership.Decision) error {
	if err := os.MkdirAll(r.Dir, 0o750); err != nil {
		return fmt.Errorf("control: keep inputs: %w", err)
	}
	var b bytes.Buffer
	if err := membership.WriteInputs(&b, in); err != nil {
		return err
	}
	if err := r.pruneOldest(1, int64(b.Len())); err != nil {
		return err
	}
	name := d.At.UTC().Format("20060102T150405.000000Z") + "-" + string(d.Kind) + inputsSuffix
	if err := durable.WriteFile(filepath.Join(r.Dir, name), b.Bytes(), recordFileMode); err != nil {
		return fmt.Errorf("control: keep inputs in %s: %w; free space there, or set controller.records elsewhere", r.Dir, err)
	}
	return nil
}

// recordFileMode is the mode of all files that a controller keeps. The group may read them, because
// it may also enter their directory.
const recordFileMode = 0o640

// pruneOldest deletes the oldest inputs until there is room for that many more files and bytes.
func (r *Recorder) pruneOldest(files int, bytes int64) error {
	entries, err := os.ReadDir(r.Dir) // sorted by name, which is by time
	if err != nil {
		return fmt.Errorf("control: keep inputs: %w", err)
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return !strings.HasSuffix(e.Name(), inputsSuffix) })
	sizes := make([]int64, len(entries))
	for i, e := range entries {
		if info, err := e.Info(); err == nil {
			sizes[i] = info.Size()
		}
		bytes += sizes[i]
	}
	for i, e := range entries {
		if len(entries)-i+files <= r.MaxFiles && bytes <= r.MaxBytes {
			break
		}
		if err := os.Remove(filepath.Join(r.Dir, e.Name())); err != nil {
			return fmt.Errorf("control: keep inputs: %w", err)
		}
		bytes -= sizes[i]
	}
	return nil
}
