package apart

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A test starts when spareCores were unused for lookTime. Most fleets take a third of a core.
	spareCores = 0.3
	lookTime   = 4 * time.Second
	// clockTicks is how many of the units in /proc/stat make a second.
	clockTicks = 100
)

var (
	starting sync.Mutex
	running  atomic.Int32
)

// awaitRoom waits until the machine has room for another test, or no other one runs. A fixed number of tests would
// waste the machine or overload it, because one fleet takes ten times as much as another.
func awaitRoom() (release func()) {
	starting.Lock()
	defer starting.Unlock()
	for running.Load() > 0 {
		before := readSpareTime()
		time.Sleep(lookTime)
		if (readSpareTime() - before).Seconds() >= spareCores*lookTime.Seconds() {
			break
		}
	}
	running.Add(1)
	return func() { running.Add(-1) }
}

// readSpareTime returns the time in which the cores were idle, or did work of a low priority. Without /proc/stat it is
// zero, so tests run one at a time.
func readSpareTime() time.Duration {
	var user, nice, system, idle, ioWait int64
	stat, _ := os.ReadFile("/proc/stat")
	_, _ = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d", &user, &nice, &system, &idle, &ioWait)
	return time.Duration(nice+idle+ioWait) * (time.Second / clockTicks)
}
