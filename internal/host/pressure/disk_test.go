package pressure

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/rules/cause"
)

func TestDiskBetweenTwoReadings(t *testing.T) {
	card := Disk{"179:2", "mmcblk0p2"}
	read := func(disk Disk, second, writes, writeTime, busyTime, waited int) DiskCounters {
		stats := fmt.Sprintf("8 0 sda 1 1 1 1 1 1 1 1 1 1 1\n 179 2 mmcblk0p2 9 0 72 5 %d 0 800 %d 0 %d 7", writes, writeTime, busyTime)
		times := fmt.Sprintf("cpu  0 0 0 %d %d 0 0 0 0 0", 100*second-waited, waited)
		root := plant(t, fmt.Sprintf("proc/diskstats %q\nproc/stat %q", stats, times))
		return ReadDisk(root, disk, time.Unix(int64(second), 0))
	}

	got := read(card, 110, 1100, 52_000, 19_000, 700).Since(read(card, 100, 1000, 20_000, 10_000, 200))
	if want := (cause.DiskUse{IsCounted: true, Busy: 0.9, WriteTime: 320, EarlierWriteTime: 20, Waited: 0.5}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}

	got = read(Disk{}, 110, 1100, 52_000, 19_000, 700).Since(read(Disk{}, 100, 1000, 20_000, 10_000, 200))
	if want := (cause.DiskUse{Waited: 0.5}); !reflect.DeepEqual(got, want) {
		t.Errorf("without a device: got %+v, want %+v", got, want)
	}
}

func TestADiskIsFoundByItsNumberOrItsName(t *testing.T) {
	dir := t.TempDir()
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		t.Fatal(err)
	}
	own := fmt.Sprintf("%d %d", unix.Major(stat.Dev), unix.Minor(stat.Dev))

	for _, c := range []struct{ number, device, want string }{
		{own, "/dev/root", "sdq2"}, {"4000 2", "/dev/sdq2", "sdq2"}, {"4000 2", "tank/k3s", ""},
	} {
		root := plant(t, fmt.Sprintf("proc/diskstats %q", c.number+" sdq2 1 1 1 1 1 1 1 1 1 1 1"))
		if got := FindDisk(root, &cause.Folder{Path: dir, Device: c.device}); got.Name != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
