package sockets

import (
	"net/netip"
	"os"
	"strconv"
)

// FindProcess returns the ID of the process that listens at an address. It is 0 if there is none, or if this user may not see it.
func (r Root) FindProcess(at netip.AddrPort) int {
	listeners, _ := r.Listeners()
	entries, _ := os.ReadDir(r.path("/proc"))
	for _, l := range listeners {
		if !l.Occupies(at) {
			continue
		}
		for _, e := range entries {
			if pid, err := strconv.ParseUint(e.Name(), 10, 31); err == nil {
				if has, _ := r.hasSocket(uint32(pid), l.Inode); has {
					return int(pid)
				}
			}
		}
	}
	return 0
}
