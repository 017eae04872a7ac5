// Package scripted tells the agents of a lab which samples to report. So a busy machine does not decide
// who is fit, and a short agent.period costs almost nothing.
//
// Only the lab program follows a script. mesh-tests/lab.sh builds it, with a build tag that passes Attach
// to the agent. Without Variable in its environment it measures as the released program does.
//
// The script gives only the numbers. The real probes still run, at most twice a second, and they decide
// whether a sample has a number at all. So a host that is off loses its pings, a full disk fails its
// probes, and restarts and clock offsets are the real ones. etcd's histograms are left out, and so
// are the symptoms that a busy machine can cause.
//
// Each series begins with full windows when its probe first succeeds. Controllers ignore the samples from
// before a membership change or a start of etcd. After those, the windows fill again in 300 samples.
//
// Hold stops a controller of the lab program before a step, so that a test's fault comes at the same place in each run.
package scripted

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"suffrage/fitness"
)

const (
	// Variable is the environment variable that gives an agent the path of its script.
	Variable = "SUFFRAGE_LAB_SAMPLES"
	// ProgramVariable is the environment variable that gives a test the path of the lab program.
	ProgramVariable = "SUFFRAGE_LAB_BIN"
	// FileName is the name of the script in its directory.
	FileName = "samples.json"
	// ShortestPause is how long an agent or a ping must hang before the samples show it. A busy machine
	// causes shorter pauses.
	ShortestPause = 4 * time.Second
)

// Script is what all agents of a fleet report. The zero value makes every host fit by the default limits.
type Script struct {
	// Every is the time between two samples. Zero means agent.period. A shorter time fills the windows
	// sooner, but cooldowns still follow agent.period. Agents read it only when they start.
	Every time.Duration
	// Measured are the signals whose numbers come from the real probes.
	Measured []fitness.Signal
	// TimesReads lets the agents time real reads through their etcd. Agents read it only when they start.
	TimesReads bool
	// Hosts are the hosts that differ from a fast one, by name.
	Hosts map[string]Host
}

// Host is what one host reports. A zero field means the value of a fast host.
type Host struct {
	// Delay is added to each round trip from or to this host. DelayTo adds to those with one peer.
	Delay   time.Duration
	DelayTo map[string]time.Duration
	// Fsync and Commit are the times of the two disk probes: 1 ms and 2 ms on a fast host.
	Fsync, Commit time.Duration
	// MemoryTotal and MemoryAvailable are in bytes. A fast host has 16 GiB, and three quarters are available.
	MemoryTotal, MemoryAvailable int64
	// Stall is how long each request waits for the host's K3s or etcd.
	Stall time.Duration
	// CPUPressure is from 0 to 1.
	CPUPressure float64
}

// Memory returns the host's total and available memory in bytes.
func (h Host) Memory() (total, available int64) {
	total = cmp.Or(h.MemoryTotal, 16<<30)
	return total, cmp.Or(h.MemoryAvailable, total/4*3)
}

// Value returns the number that a host reports for a signal. It returns false if the real probe gives it.
func (s Script) Value(signal fitness.Signal, host, peer string) (float64, bool) {
	if slices.Contains(s.Measured, signal) {
		return 0, false
	}
	h, p := s.Hosts[host], s.Hosts[peer]
	switch signal {
	case fitness.RTT:
		return (time.Millisecond + h.Delay + p.Delay + h.DelayTo[peer] + p.DelayTo[host]).Seconds(), true
	case fitness.WALFsync:
		return cmp.Or(h.Fsync, time.Millisecond).Seconds(), true
	case fitness.BackendCommit:
		return cmp.Or(h.Commit, 2*time.Millisecond).Seconds(), true
	case fitness.Memory:
		_, available := h.Memory()
		return float64(available), true
	case fitness.Stall:
		return h.Stall.Seconds(), true
	case fitness.CPUPressure:
		return h.CPUPressure, true
	}
	return 0, false
}

// Read reads the script at a path.
func Read(path string) (s Script, err error) {
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return Script{}, fmt.Errorf("read the script %s: %w", path, err)
	}
	return s, nil
}

// File is a script that a test can change while agents follow it.
type File struct {
	// Path is the value for Variable. A change replaces the file, so mount its directory into a host.
	Path string
	mu   sync.Mutex
}

// Create writes a script into a directory, which it makes. All users can read both.
func Create(dir string, s Script) (*File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	f := &File{Path: filepath.Join(dir, FileName)}
	return f, f.write(s)
}

// Change edits the script. Every later report of an agent follows the new one.
func (f *File) Change(edit func(*Script)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	s, err := Read(f.Path)
	if err != nil {
		return err
	}
	if s.Hosts == nil {
		s.Hosts = map[string]Host{}
	}
	edit(&s)
	return f.write(s)
}

// write replaces the file in one step, so that no agent reads half of it.
func (f *File) write(s Script) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.WriteFile(f.Path+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(f.Path+".new", f.Path)
}
