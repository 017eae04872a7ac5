package agent

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// ReleaseCode takes the program's code and its read-only tables out of this process's resident memory. The kernel
// maps again what the process still uses. Call it once after the start: the program contains etcd and the client of
// Kubernetes, whose initialization touches pages that an agent never needs. Failing costs only memory.
func ReleaseCode() {
	program, err := os.Executable()
	if err != nil {
		return
	}
	smaps, _ := os.ReadFile("/proc/self/smaps")
	for _, m := range findUnchangedMappings(string(smaps), program) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED)
	}
}

type mapping struct{ start, end uintptr }

// findUnchangedMappings returns the read-only mappings of a file that still equal it. A dynamic loader writes
// addresses into some pages before it makes them read-only. Such pages are anonymous or in swap, and releasing them
// would lose the addresses.
func findUnchangedMappings(smaps, file string) []mapping {
	var unchanged []mapping
	var current mapping
	var readOnly, noAnonymous bool
	for line := range strings.Lines(smaps) {
		key, value, _ := strings.Cut(line, " ")
		value = strings.TrimSpace(value)
		switch {
		case !strings.HasSuffix(key, ":"): // a mapping's first line
			_, err := fmt.Sscanf(key, "%x-%x", &current.start, &current.end)
			readOnly = err == nil && strings.HasPrefix(value, "r-") && strings.HasSuffix(value, " "+file)
			noAnonymous = false
		case key == "Anonymous:":
			noAnonymous = value == "0 kB"
		case key == "Swap:" && value == "0 kB" && readOnly && noAnonymous:
			unchanged = append(unchanged, current)
		}
	}
	return unchanged
}
