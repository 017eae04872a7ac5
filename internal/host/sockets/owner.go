package sockets

import (
	"net/netip"
	"slices"

	"github.com/prometheus/procfs"
)

// Holds reports whether a process, or one that it has started, has this socket. With log, K3s runs
// its server as a child.
func (r Root) Holds(pid uint32, inode string) (bool, error) {
	if pid == 0 {
		return false, nil
	}
	proc, err := procfs.NewFS(r.path("/proc"))
	if err != nil {
		return false, err
	}
	parent, err := proc.Proc(int(pid))
	if err != nil {
		return false, err
	}
	if has, err := hasSocket(parent, inode); has || err != nil {
		return has, err
	}
	all, err := proc.AllProcs() // not every kernel lists the children of a process
	return slices.ContainsFunc(all, func(p procfs.Proc) bool {
		if stat, err := p.Stat(); err != nil || stat.PPID != parent.PID {
			return false
		}
		has, _ := hasSocket(p, inode) // it may have ended
		return has
	}), err
}

// FindProcess returns the ID of the process that listens at an address. It is 0 if there is none, or if this user may not see it.
func (r Root) FindProcess(at netip.AddrPort) int {
	proc, err := procfs.NewFS(r.path("/proc"))
	if err != nil {
		return 0
	}
	listeners, _ := r.Listeners()
	all, _ := proc.AllProcs()
	for _, l := range listeners {
		if !l.Occupies(at) {
			continue
		}
		for _, p := range all {
			if has, _ := hasSocket(p, l.Inode); has {
				return p.PID
			}
		}
	}
	return 0
}

// hasSocket reports whether a process has the socket with this inode open.
func hasSocket(p procfs.Proc, inode string) (bool, error) {
	targets, err := p.FileDescriptorTargets()
	return slices.Contains(targets, "socket:["+inode+"]"), err
}
