// Package pressure reads from the kernel whether this host is short of processor time, memory or I/O, and who writes to a disk.
package pressure

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"suffrage/internal/rules/cause"
)

// Counters are the kernel's totals at one time. What a kernel does not count stays 0.
type Counters struct {
	at time.Time
	// cpu, memory and io are seconds of pressure.
	cpu, memory, io float64
	// used, stolen and all are seconds of processor time.
	used, stolen, all float64
	paging            paging
	limits            memoryGroups
	// queued has the seconds that each thread of etcd has waited for a processor.
	queued map[int]float64
	// groups has the cpu.stat of etcd's control group and of those above it, by directory.
	groups map[string]map[string]float64
}

// Read reads the counters below root, which is "/" outside tests.
func Read(root string, etcd Scope, now time.Time) Counters {
	c := Counters{at: now, paging: readPaging(root), limits: readMemoryGroups(root, etcd), groups: map[string]map[string]float64{}}
	for _, dir := range etcd.listGroups(root, "cpu") {
		c.groups[dir] = readPairs(filepath.Join(dir, "cpu.stat"))
	}

	proc, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil {
		return c
	}
	for resource, total := range map[string]*float64{"cpu": &c.cpu, "memory": &c.memory, "io": &c.io} {
		if psi, err := proc.PSIStatsForResource(resource); err == nil && psi.Some != nil {
			*total = float64(psi.Some.Total) / 1e6
		}
	}
	c.queued = readQueueTimes(proc, etcd.pid)
	if stat, err := proc.Stat(); err == nil {
		t := stat.CPUTotal
		c.used, c.stolen = t.User+t.Nice+t.System+t.IRQ+t.SoftIRQ, t.Steal
		c.all = c.used + c.stolen + t.Idle + t.Iowait
	}
	return c
}

// Since returns the load between an older reading and this one. Readings in between show how full the memory has been.
func (c Counters) Since(older Counters, between ...Counters) cause.Load {
	seconds := c.at.Sub(older.at).Seconds()
	if seconds <= 0 {
		return cause.Load{}
	}
	load := cause.Load{
		CPU: share(c.cpu-older.cpu, seconds), Memory: share(c.memory-older.memory, seconds), IO: share(c.io-older.io, seconds),
		Steal: share(c.stolen-older.stolen, c.all-older.all),
	}
	for _, reading := range between {
		c.paging.used = max(c.paging.used, reading.paging.used)
	}
	c.paging.describe(&load, older.paging, seconds)
	c.describeLimits(&load, older, seconds)

	if c.cpu == 0 {
		load.Busy = share(c.used-older.used, c.all-older.all)
	}
	for thread, then := range older.queued {
		load.Queued = max(load.Queued, share(c.queued[thread]-then, seconds))
	}
	for dir, now := range c.groups {
		if then, ok := older.groups[dir]; ok {
			load.Throttled = max(load.Throttled, share(now["nr_throttled"]-then["nr_throttled"], now["nr_periods"]-then["nr_periods"]))
		}
	}
	return load
}

func readQueueTimes(proc procfs.FS, pid int) map[int]float64 {
	seconds := map[int]float64{}
	threads, _ := proc.AllThreads(pid) // the process may be unknown, or have ended
	for _, thread := range threads {
		if stat, err := thread.Schedstat(); err == nil {
			seconds[thread.PID] = float64(stat.WaitingNanoseconds) / 1e9
		}
	}
	return seconds
}

func share(part, whole float64) float64 {
	if part <= 0 || whole <= 0 {
		return 0
	}
	return min(part/whole, 1)
}

// readPairs reads lines of a name and a count. A missing file has none.
func readPairs(file string) map[string]float64 {
	text, _ := os.ReadFile(file)
	pairs := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if n, err := strconv.ParseUint(value, 10, 64); err == nil {
			pairs[name] = float64(n)
		}
	}
	return pairs
}
