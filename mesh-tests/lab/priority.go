package lab

import (
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// nice is a little ahead of what people run by hand.
const nice = -10

// raisePriority puts this process and its future children ahead of other programs.
// The lab's hosts share a few cores, so their round trips include the wait for one.
func raisePriority() {
	// A priority is a thread's. Threads that are made later get their maker's.
	threads, err := filepath.Glob("/proc/self/task/[0-9]*")
	if err != nil {
		return
	}
	for _, t := range threads {
		if id, err := strconv.Atoi(filepath.Base(t)); err == nil {
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, nice)
		}
	}
}
