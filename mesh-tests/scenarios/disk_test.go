package scenarios

import (
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// datastore is where etcd's files begin on a host's disk; the agent's probes
// write beside it.
const datastore = "etcd/"

// The leader's disk is slow, once for the agent's probe alone, which etcd's
// histogram is right to overrule, and then for etcd alone, whose histogram decides:
// every put waits for that disk then, until another leads.
func TestSlowDisk(t *testing.T) {
	part.In(part.MeshMeasuring)
	p := planWithDisk(10 * time.Second) // enough for a hundred slow fsyncs
	p.LooseDiskLimits = true
	f := beginFit(t, p)
	f.lead(slowed)
	disk := f.Disk(slowed)
	disk.Slow(datastore, 0)
	disk.Slow("", 60*time.Millisecond)
	f.fault("each fsync of a voter takes 60 ms, but not etcd's", nil)
	f.measured(slowed, "the probe is slow, and etcd is not", func(r fitness.Reading) bool {
		return r.Band == fitness.Under && r.DecidedBy == "histogram" && r.Probe != nil
	})
	f.planless(2 * f.window)
	disk.Slow("", 0)
	disk.Slow(datastore, 40*time.Millisecond)
	f.fault("each fsync of its etcd takes 40 ms, and no other", nil)
	f.measured(slowed, "etcd is slow, and the probe is not", func(r fitness.Reading) bool {
		return r.Band == fitness.Over && r.DecidedBy == "histogram" && r.Probe != nil
	})
	op := f.swapped(slowed)
	f.asFast() // while the disk is still slow, but no voter's
	f.cured(disk)
	f.well(f.after(op)...)
}

// A disk is so slow that etcd does not come to the hundred fsyncs a window that
// a p99 needs: the agent's probe decides, by the default limits.
func TestSlowDiskByProbe(t *testing.T) {
	part.In(part.MeshMeasuring)
	f := beginSoon(t, planWithDisk(5*time.Second))
	f.lead("h1")
	disk := f.Disk(slowed)
	disk.Slow("", 80*time.Millisecond)
	f.fault("each fsync of a voter takes 80 ms", nil)
	f.measured(slowed, "the probe says that it is slow", func(r fitness.Reading) bool {
		return r.Band == fitness.Over && r.DecidedBy == "probe"
	})
	op := f.swapped(slowed)
	f.cured(disk)
	f.well(f.after(op)...)
}

// The disks of all three voters are slow, those of the two standbys are fast. Each swap mends
// one, until a quorum is on fast disks and nobody is left for the third.
func TestThreeSlowDisks(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	f := beginFit(t, five)
	f.fault("each fsync of all voters takes 80 ms", f.ScriptFsync(80*time.Millisecond, "h1", "h2", "h3"))
	s := f.until("two votes are on fast disks", func(s lab.Status) bool {
		return s.Decision.Operation == nil && slices.Contains(s.Voters(), "h4") && slices.Contains(s.Voters(), "h5") && len(s.Voters()) == 3
	})
	f.came()
	f.ended("the disks are as fast as at first", f.ScriptFsync(0, "h1", "h2", "h3"))
	f.well(s.Voters()...)
}

// slowed is the voter whose disk gets slow.
const slowed = "h3"

// planWithDisk gives that voter a disk of its own.
func planWithDisk(window time.Duration) lab.Plan {
	p := four
	p.Period = window / fitness.WindowSize
	p.Disks = []string{slowed}
	return p
}

// measured waits until a voter's fsyncs are.
func (f *fleet) measured(host, what string, is func(fitness.Reading) bool) {
	f.t.Helper()
	f.wait(what, func() bool {
		all, err := f.Node(f.seat).Readings(f.t.Context(), host)
		return err == nil && slices.ContainsFunc(all, func(r fitness.Reading) bool { return r.Signal == fitness.WALFsync && is(r) })
	})
}

// cured makes a disk as fast as at first.
func (f *fleet) cured(disk *lab.Disk) {
	f.t.Helper()
	disk.Slow("", 0)
	disk.Slow(datastore, 0)
	f.ended("the disk is as fast as at first", nil)
}
