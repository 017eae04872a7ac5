package pressure

import (
	"path/filepath"
	"strings"

	"suffrage/internal/rules/cause"
	"suffrage/probes"
)

// A host thrashes if it reaches all three. Each alone is harmless: a reader of a large file causes refaults, and a program
// that starts causes major faults.
const (
	// scarceMemory is a share in use. The rest is mostly the page cache, which also holds the code of all programs.
	scarceMemory = 0.80
	// manyRefaults is in pages a second.
	manyRefaults = 500
	// manyMajorFaults a second are half of what a spinning disk can serve.
	manyMajorFaults = 50
)

// paging is what every kernel counts of the host's memory, also without pressure and control groups.
type paging struct {
	swapIns, majorFaults, kills float64
	// refaults are pages of files that were read again soon after the kernel had dropped them.
	refaults float64
	// reclaims counts how often a process had to free memory of the host before it got some.
	reclaims float64
	// used is a share, and no total.
	used float64
}

func readPaging(root string) paging {
	counts := readPairs(filepath.Join(root, "proc/vmstat"))
	p := paging{swapIns: counts["pswpin"], majorFaults: counts["pgmajfault"], kills: counts["oom_kill"]}
	p.refaults = counts["workingset_refault_file"] + counts["workingset_refault"] // Linux 5.9 has renamed it
	for name, count := range counts {
		if strings.HasPrefix(name, "allocstall") { // one for each zone
			p.reclaims += count
		}
	}

	if m, err := probes.ReadMemory(root); err == nil {
		p.used = share(float64(m.Total-m.Available), float64(m.Total))
	}
	return p
}

// describe adds what has happened since an older reading.
func (p paging) describe(load *cause.Load, older paging, seconds float64) {
	load.SwapIns = max(p.swapIns-older.swapIns, 0) / seconds
	used := max(p.used, older.used)
	if used >= cause.FullMemory {
		load.MemoryUsed = used
	}

	if (p.refaults-older.refaults)/seconds < manyRefaults {
		return
	}
	faults := (p.majorFaults - older.majorFaults) / seconds
	switch isScarce, programsWait := used >= scarceMemory, faults >= manyMajorFaults; {
	case isScarce && programsWait:
		load.MajorFaults = faults
	case !isScarce && !programsWait:
		// The kernel counts it as pressure when the reader of a large file waits for room in the cache. Nobody else waits.
		load.Memory = 0
	}
}
