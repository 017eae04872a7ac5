package pressure

import (
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/prometheus/procfs"
	"github.com/prometheus/procfs/blockdevice"
	"golang.org/x/sys/unix"

	"suffrage/internal/rules/cause"
)

// Disk is a block device, as the kernel names it. The zero value is none.
type Disk struct {
	// Number is "8:2", and Name is "sda2".
	Number, Name string
}

// FindDisk returns the device below a folder, by its number or its name. Either can be wrong: a filesystem such as btrfs has numbers
// of its own, and a mount may name /dev/root.
func FindDisk(root string, folder *cause.Folder) Disk {
	var stat unix.Stat_t
	if folder == nil || unix.Stat(folder.Path, &stat) != nil {
		return Disk{}
	}
	number := fmt.Sprintf("%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev))

	device, err := filepath.EvalSymlinks(folder.Device)
	if err != nil {
		device = folder.Device
	}

	for disk := range readDiskStats(root) {
		if disk.Number == number || "/dev/"+disk.Name == device {
			return disk
		}
	}
	return Disk{}
}

// diskStats are the totals of one device since the boot. The times are in milliseconds.
type diskStats struct{ writes, writeTime, busyTime float64 }

// readDiskStats returns none in a container without /proc/diskstats.
func readDiskStats(root string) map[Disk]diskStats {
	devices, err := blockdevice.NewFS(filepath.Join(root, "proc"), filepath.Join(root, "proc")) // it reads nothing of /sys
	if err != nil {
		return nil
	}
	lines, _ := devices.ProcDiskstats()
	all := map[Disk]diskStats{}
	for _, d := range lines {
		disk := Disk{fmt.Sprintf("%d:%d", d.MajorNumber, d.MinorNumber), d.DeviceName}
		all[disk] = diskStats{float64(d.WriteIOs), float64(d.WriteTicks), float64(d.IOsTotalTicks)}
	}
	return all
}

// parseCount returns 0 for what is no count.
func parseCount(s string) float64 {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return 0
	}
	return float64(n)
}

// DiskCounters are the kernel's totals for one device at one time. Every kernel has them, also one that counts no pressure.
type DiskCounters struct {
	at    time.Time
	stats diskStats
	// waited and all are seconds of processor time.
	waited, all float64
}

// ReadDisk reads the counters below root, which is "/" outside tests.
func ReadDisk(root string, disk Disk, now time.Time) DiskCounters {
	c := DiskCounters{at: now, stats: readDiskStats(root)[disk]}
	proc, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil {
		return c
	}

	if stat, err := proc.Stat(); err == nil {
		t := stat.CPUTotal
		c.waited, c.all = t.Iowait, t.User+t.Nice+t.System+t.IRQ+t.SoftIRQ+t.Steal+t.Idle+t.Iowait
	}
	return c
}

// Since returns what the device has done between an older reading and this one.
func (c DiskCounters) Since(older DiskCounters) cause.DiskUse {
	now, then := c.stats, older.stats
	return cause.DiskUse{
		IsCounted:        then.writes > 0,
		Busy:             share(now.busyTime-then.busyTime, float64(c.at.Sub(older.at).Milliseconds())),
		WriteTime:        average(now.writeTime-then.writeTime, now.writes-then.writes),
		EarlierWriteTime: average(then.writeTime, then.writes),
		Waited:           share(c.waited-older.waited, c.all-older.all),
	}
}

// average returns 0 without a count, and for a counter that has wrapped around.
func average(milliseconds, count float64) cause.Millis {
	if milliseconds <= 0 || count <= 0 {
		return 0
	}
	return cause.Millis(milliseconds / count)
}
