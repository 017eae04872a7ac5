package agent

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll"
	"suffrage/internal/service/agent/reportcheck"
	"suffrage/probes"
)

const (
	recordName    = "record.jsonl.gz"
	recordVersion = 1
	// maxRecordFile limits the file, packed and unpacked. A full record of 64 peers unpacks to 2 MB.
	maxRecordFile = 4 << 20
	// The record is saved every saveEvery, and after a new absence, but at most once in saveGap.
	// Both are real time, because they limit the wear of the disk.
	saveEvery = time.Hour
	saveGap   = 5 * time.Minute
	// lastSaveTimeout is how long an agent that stops waits for the last save.
	lastSaveTimeout = 5 * time.Second
)

// recordHeader is the first line of the file. Each further line is a recordLine. Times are in
// microseconds, by the clock of the agent that wrote them.
type recordHeader struct {
	Version int    `json:"version"`
	BootID  string `json:"boot_id"`
	// Now, Wall and Uptime are the time of the save by the agent's clock, by the wall clock, and since
	// the boot. The first two differ if the wall clock was set while the agent ran.
	Now          int64             `json:"now"`
	Wall         int64             `json:"wall"`
	Uptime       int64             `json:"uptime"`
	OrderedUntil int64             `json:"ordered_until,omitempty"`
	Absences     []fitness.Absence `json:"absences,omitempty"`
}

type recordLine struct {
	Signal    fitness.Signal    `json:"signal"`
	Peer      string            `json:"peer,omitempty"`
	Summaries []fitness.Summary `json:"summaries"`
}

// recordFile keeps a store's record across restarts and reboots.
type recordFile struct {
	path   string
	bootID string // empty if unknown
	period time.Duration
	store  *store
	log    *slog.Logger
}

// newRecordFile returns the file for a store's record, with the present boot ID. It does not read the record
// yet.
func newRecordFile(o Options, s *store) *recordFile {
	id, _ := probes.ReadBootID(o.Probes.Root) // the stability probe reports the error
	return &recordFile{filepath.Join(o.Config.Dir, recordName), id, o.Config.Period.Std(), s, o.Log}
}

// currentHeader returns a file header with the boot ID and the present time by all three clocks.
func (f *recordFile) currentHeader() recordHeader {
	uptime, _ := bootTime()
	return recordHeader{Version: recordVersion, BootID: f.bootID, Now: f.store.now(), Wall: time.Now().UnixMicro(), Uptime: uptime}
}

// load fills the record from the file, and records a reboot. Call it before the probes run.
func (f *recordFile) load() {
	r := &f.store.record
	saved, lines, err := readRecord(f.path)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			f.log.Warn("cannot read this host's record; starting an empty one", "file", f.path, "err", err)
		}
		r.saveSoon() // the next run needs the boot ID
		return
	}

	// Across a reboot only the wall clock tells how much time has passed. On a host without a
	// hardware clock it may even have gone back, until correctReboot sees that it is set.
	// The time from the save to the last sign of life has passed in any case. It is at most saveEvery,
	// so more means that the clock was ahead.
	present, age := f.currentHeader(), recordAge(f.period).Microseconds()
	lastAlive := max(saved.Wall, f.lastProbeWrite())
	ranOn := min(lastAlive-saved.Wall, saveEvery.Microseconds())
	elapsed := max(present.Wall-saved.Wall, ranOn)
	if f.bootID != "" && f.bootID == saved.BootID {
		elapsed = present.Uptime - saved.Uptime
	}
	savedAt := present.Now - min(max(0, elapsed), age)
	shift, oldest := savedAt-saved.Now, present.Now-age

	for _, l := range lines {
		for i, s := range l.Summaries {
			l.Summaries[i].At = s.At + shift
		}
		r.summaries[seriesKey{l.Signal, l.Peer}] = slices.DeleteFunc(l.Summaries, func(s fitness.Summary) bool { return s.At <= oldest })
	}
	for _, a := range saved.Absences {
		if to := a.To.UnixMicro() + shift; to > oldest {
			a.From, a.To = time.UnixMicro(max(oldest, a.From.UnixMicro()+shift)).UTC(), time.UnixMicro(to).UTC()
			r.absences = append(r.absences, a)
		}
	}
	if saved.OrderedUntil != 0 {
		r.orderedUntil = saved.OrderedUntil + shift
	}

	if f.bootID != "" && saved.BootID != "" && f.bootID != saved.BootID {
		measured := present.Wall - lastAlive
		recorded := min(max(0, measured), age)
		f.store.addRestart(present.Now-recorded, present.Now)
		f.store.lost.reboot = &reboot{
			endedAt: present.Now, correctUntil: present.Now + clockSetWithin,
			wallAhead: present.Wall - present.Now, measured: measured, recorded: recorded,
		}
		r.orderedUntil = 0 // one order explains one reboot
		r.saveSoon()
	}
}

// lastProbeWrite returns when a disk probe last wrote, by the wall clock, or 0. After a power cut the
// last save may be an hour older than that.
func (f *recordFile) lastProbeWrite() (at int64) {
	entries, _ := os.ReadDir(filepath.Dir(f.path))
	for _, e := range entries {
		if info, err := e.Info(); err == nil && filepath.Ext(e.Name()) == ".probe" {
			at = max(at, info.ModTime().UnixMicro())
		}
	}
	return at
}

// readRecord reads the file. It refuses everything for which a controller would refuse a report.
func readRecord(path string) (h recordHeader, lines []recordLine, err error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxRecordFile) {
		return h, nil, fmt.Errorf("it is not a regular file of at most %d bytes", maxRecordFile)
	}
	file, err := os.Open(path)
	if err != nil {
		return h, nil, err
	}
	defer file.Close()
	unpacked, err := gzip.NewReader(file)
	if err != nil {
		return h, nil, err
	}
	limited := &io.LimitedReader{R: unpacked, N: maxRecordFile}
	dec := json.NewDecoder(limited)
	if err := dec.Decode(&h); err != nil {
		return h, nil, err
	}
	if h.Version != recordVersion {
		return h, nil, fmt.Errorf("it has version %d, and this build reads %d", h.Version, recordVersion)
	}
	reason := reportcheck.AbsencesProblem(h.Absences, h.Now)
	for reason == "" {
		var l recordLine
		switch err := dec.Decode(&l); {
		case limited.N == 0 || len(lines) > MaxPeers+len(fitness.Signals()):
			return h, nil, errors.New("it is longer than a full record")
		case err == io.EOF: // gzip has verified its checksum
			return h, lines, nil
		case err != nil:
			return h, nil, err
		}
		lines = append(lines, l)
		reason = reportcheck.SummariesProblem(l.Summaries, 0, 0, h.Now)
	}
	return h, nil, errors.New(reason)
}

// save replaces the file. It copies one series at a time, so no sample waits for it.
func (f *recordFile) save() error {
	s := f.store
	s.mu.Lock()
	h := f.currentHeader()
	h.OrderedUntil, h.Absences = s.record.orderedUntil, slices.Clone(s.record.absences)
	keys := slices.Collect(maps.Keys(s.record.summaries))
	s.mu.Unlock()

	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	enc := json.NewEncoder(packer)
	err := enc.Encode(h)
	for _, k := range keys {
		s.mu.Lock()
		all := s.record.summariesAfter(k, 0)
		s.mu.Unlock()
		all = slices.DeleteFunc(all, func(s fitness.Summary) bool { return s.At > h.Now }) // newer than the header
		for i := range all {
			all[i].Seq = 0
		}
		err = cmp.Or(err, enc.Encode(recordLine{k.signal, k.peer, all}))
	}
	if err := cmp.Or(err, packer.Close()); err != nil {
		return err
	}
	return durable.WriteFile(f.path, packed.Bytes(), 0o600)
}

// keepSaving saves the record from time to time, and once more when the context ends.
func (f *recordFile) keepSaving(ctx context.Context) {
	for failing := false; ; {
		select {
		case <-ctx.Done():
		case <-f.store.record.urgent:
		case <-time.After(saveEvery - saveGap):
		}
		last := ctx.Err() != nil
		err := f.save()
		if err != nil && !failing {
			f.log.Warn("cannot save this host's record; check the disk, or a restart of the agent loses it", "file", f.path, "err", err)
		}
		failing = err != nil
		if last {
			return
		}
		poll.Sleep(ctx, saveGap)
	}
}
