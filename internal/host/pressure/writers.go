package pressure

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
)

// Writers has how many bytes each pod and unit has written to one disk. It is empty if the control groups do not count that.
type Writers struct {
	at   time.Time
	root string
	// bytes is by the name of the group.
	bytes map[string]float64
}

// podGroup matches the kubelet's group for one pod, with each of its two drivers. The part in brackets is the pod's UID.
var podGroup = regexp.MustCompile(`(?:^|^kubepods-(?:\w+-)?)pod([0-9a-f_-]{32,36})(?:\.slice)?$`)

// ReadWriters reads the counters below root, which is "/" outside tests. Every user may read them.
func ReadWriters(root string, disk Disk, now time.Time) Writers {
	w := Writers{at: now, root: root, bytes: map[string]float64{}}
	if disk == (Disk{}) {
		return w
	}

	top, read := filepath.Join(root, cgroupMount), readWrittenBytes
	if version1, err := filepath.EvalSymlinks(filepath.Join(top, "blkio")); err == nil {
		top, read = version1, readWrittenBytesOfVersion1
	}

	// A group's count includes the groups below it.
	number := findWholeDisk(root, disk)
	filepath.WalkDir(top, func(dir string, entry fs.DirEntry, err error) error { //nolint:errcheck // a group may end meanwhile
		if err != nil || !entry.IsDir() || !isPodOrUnit(entry.Name()) {
			return nil
		}
		if bytes, isCounted := read(dir, number); isCounted {
			w.bytes[entry.Name()] += bytes
		}
		return filepath.SkipDir
	})
	return w
}

func isPodOrUnit(group string) bool {
	return podGroup.MatchString(group) || strings.HasSuffix(group, ".service") || strings.HasSuffix(group, ".scope")
}

// findWholeDisk returns the number of the disk that a partition is on. Control groups count only whole disks.
func findWholeDisk(root string, disk Disk) string {
	dir, err := filepath.EvalSymlinks(filepath.Join(root, "sys/dev/block", disk.Number))
	if err != nil || !durable.Exists(filepath.Join(dir, "partition")) {
		return disk.Number
	}

	number, _ := os.ReadFile(filepath.Join(filepath.Dir(dir), "dev")) // without it, no group has a count
	return strings.TrimSpace(string(number))
}

// readWrittenBytes reads a line such as "8:0 rbytes=1 wbytes=2". A group that has not used the disk has no line. Some kernels
// end no line after a device without counts, as in "7:1 8:0 rbytes=1 wbytes=2". The counts belong to the last device.
func readWrittenBytes(dir, disk string) (bytes float64, isCounted bool) {
	stat, err := os.ReadFile(filepath.Join(dir, "io.stat"))
	var device string
	for field := range strings.FieldsSeq(string(stat)) {
		switch key, count, isCount := strings.Cut(field, "="); {
		case !isCount:
			device = field
		case key == "wbytes" && device == disk:
			return parseCount(count), true
		}
	}
	return 0, err == nil
}

// readWrittenBytesOfVersion1 reads a line such as "8:0 Write 2". That version misses what the kernel writes from its cache later.
func readWrittenBytesOfVersion1(dir, disk string) (bytes float64, isCounted bool) {
	stat, err := os.ReadFile(filepath.Join(dir, "blkio.throttle.io_service_bytes_recursive"))
	for line := range strings.Lines(string(stat)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == disk && f[1] == "Write" {
			return parseCount(f[2]), true
		}
	}
	return 0, err == nil
}

// Since returns who has written most since an older reading, beside the unit that runs the datastore. It is nil if nobody has.
func (w Writers) Since(older Writers, ownUnit string) *cause.Writer {
	seconds := w.at.Sub(older.at).Seconds()
	if seconds <= 0 || len(older.bytes) == 0 {
		return nil
	}

	// A group that is new has begun at 0.
	rateOf := func(group string) int64 { return int64(max(w.bytes[group]-older.bytes[group], 0) / seconds) }

	var most string
	for group := range w.bytes {
		isMore := rateOf(group) > rateOf(most) || rateOf(group) == rateOf(most) && group < most
		if group != ownUnit && isMore {
			most = group
		}
	}
	if most == "" {
		return nil
	}

	writer := &cause.Writer{Name: text.Line(nameGroup(w.root, most)), Rate: rateOf(most)}
	if _, isCounted := w.bytes[ownUnit]; isCounted {
		writer.OwnRate = new(rateOf(ownUnit))
	}
	return writer
}

// nameGroup returns "The unit backup.service" or "The pod default/db-0". The kubelet names the folder of a pod's logs
// NAMESPACE_NAME_UID.
func nameGroup(root, group string) string {
	m := podGroup.FindStringSubmatch(group)
	if m == nil {
		return "The unit " + group
	}

	uid := strings.ReplaceAll(m[1], "_", "-")
	folders, _ := os.ReadDir(filepath.Join(root, "var/log/pods")) // without it, the UID has to do
	for _, folder := range folders {
		if pod, isIt := strings.CutSuffix(folder.Name(), "_"+uid); isIt {
			return "The pod " + strings.Replace(pod, "_", "/", 1)
		}
	}
	return "The pod with the UID " + uid
}
