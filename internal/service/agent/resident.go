package agent

import (
	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// ReleaseCode takes the program's code out of this process's resident memory. The kernel maps again
// what the process still runs. Call it once after the start: the program contains etcd and the client of
// Kubernetes, whose initialization touches code that an agent never needs. Failing costs only memory.
func ReleaseCode() {
	self, err := procfs.Self()
	if err != nil {
		return
	}
	program, _ := self.Executable()
	mappings, _ := self.ProcMaps()
	for _, m := range mappings {
		// Only code is certain to equal the file. The loader may have changed read-only data.
		if program != "" && m.Pathname == program && m.Perms.Execute && !m.Perms.Write {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.StartAddr, m.EndAddr-m.StartAddr, unix.MADV_DONTNEED)
		}
	}
}
