package observe

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/rules/cause"
	"suffrage/mesh-tests/lab"
)

// sick is the host that has the fault.
const sick = 3

// fault is one row of the table. before runs ahead of the observers, and during a few seconds after their start.
type fault struct {
	name           string
	cause          cause.Cause
	before, during func(*cluster)
}

var faults = []fault{
	{name: "slow-disk", cause: cause.SlowDisk, before: func(c *cluster) { c.disks[sick].Slow("", 70*time.Millisecond) }},
	{name: "disk-stalls", cause: cause.DiskStalls, during: func(c *cluster) {
		c.disks[sick].Slow("etcd/member/wal", 3*time.Second)
		time.Sleep(time.Second)
		c.disks[sick].Slow("etcd/member/wal", 0)
	}},
	{name: "slow-link", cause: cause.SlowLink, before: spoilLink(lab.Link{Delay: 50 * time.Millisecond})},
	{name: "lossy-link", cause: cause.LossyLink, before: spoilLink(lab.Link{Loss: 0.03})},
	{name: "peer-port", cause: cause.CutOff, before: spoilLink(lab.Link{Ports: []uint16{2380}})},
	{name: "mtu", cause: cause.CutOff, before: spoilLink(lab.Link{MaxSize: 1000})},
	{name: "processor", cause: cause.Processor, before: (*cluster).starve},
	{name: "memory", cause: cause.Memory, before: (*cluster).imitateSwapping},
	{name: "hangs", cause: cause.Hangs, during: func(c *cluster) { c.signal(unix.SIGSTOP) }},
	{name: "hung-before", cause: cause.Hangs, before: func(c *cluster) { c.signal(unix.SIGSTOP) }},
	{name: "restarts", cause: cause.Restarts, during: func(c *cluster) {
		c.signal(unix.SIGKILL)
		time.Sleep(5 * time.Second) // as in K3s's unit
		c.start(sick)
	}},
}

func spoilLink(link lab.Link) func(*cluster) {
	return func(c *cluster) {
		for other := 1; other < sick; other++ {
			must(c.t, c.network.Set(sick, other, link))
			must(c.t, c.network.Set(other, sick, link))
		}
	}
}

func (c *cluster) signal(s unix.Signal) {
	if err := unix.Kill(c.pids[sick], s); err != nil {
		c.t.Error(err)
	}
}

// starve makes etcd share one processor with a loop that has a much higher priority.
func (c *cluster) starve() {
	loop, err := c.hosts[sick].Start(c.t.Context(), "loop", "sh", "-c", "while :; do :; done")
	must(c.t, err)
	var allowed, one unix.CPUSet
	must(c.t, unix.SchedGetaffinity(0, &allowed))
	for cpu := 0; one.Count() == 0; cpu++ {
		if allowed.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	for pid, nice := range map[int]int{loop.PID: 3, c.pids[sick]: 19} {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		must(c.t, err)
		for _, thread := range threads { // one may end meanwhile
			id, _ := strconv.Atoi(thread.Name())
			_ = unix.SchedSetaffinity(id, &one)
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, nice)
		}
	}
}

// imitateSwapping stops etcd for half of the time, and counts that as memory pressure. Real swap would belong to the whole machine.
func (c *cluster) imitateSwapping() {
	const pause = 600 * time.Millisecond
	file, err := os.Create(filepath.Join(c.hosts[sick].Dir, "memory.pressure"))
	must(c.t, err)
	closeAtEnd(c.t, file.Close)
	var swapping sync.WaitGroup
	c.t.Cleanup(swapping.Wait)
	swapping.Go(func() {
		for waited := time.Duration(0); c.t.Context().Err() == nil; waited += pause {
			if _, err := file.WriteAt(fmt.Appendf(nil, "some avg10=50 avg60=50 avg300=50 total=%d\n", waited.Microseconds()), 0); err != nil {
				c.t.Error(err)
			}
			for _, s := range []unix.Signal{unix.SIGSTOP, unix.SIGCONT} {
				c.signal(s)
				time.Sleep(pause)
			}
		}
	})
}
