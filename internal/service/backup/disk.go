package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/shirou/gopsutil/v3/disk"

	"suffrage/internal/base/text"
)

const (
	// evictionPercent is the free space below which K3s's kubelet evicts pods (pkg/daemons/agent in K3s's source).
	evictionPercent = 5
	// reservePercent is what older backups leave free. The kubelet deletes unused images only below 15 %, so a healthy
	// node is often that full. A larger reserve would give up backups for cached images.
	reservePercent = 10
	// The newest backup may use the reserve. It stays above the eviction limit by the larger of these two margins.
	marginPercent = 2
	minMargin     = 1 << 30
	// logRoom is what the log of an etcd may take at any time, also that of a drill.
	logRoom = 128 << 20
	// smallShare is the part of a disk, one in so many, that backups may take from the reserve. Without it a large
	// disk with gigabytes free would get no backup of a few megabytes.
	smallShare = 1000
)

// usage describes a filesystem in bytes. ours is what the snapshots and copies take.
type usage struct{ total, free, ours int64 }

func (u usage) evictionLimit() int64 { return u.total * evictionPercent / 100 }

func (u usage) reserve() int64 { return max(u.total*reservePercent/100, u.evictionLimit()+logRoom) }

// floor is what the newest backup and its temporary files leave free. On a small disk that is the reserve.
func (u usage) floor() int64 {
	margin := max(u.total*marginPercent/100, minMargin)
	return min(u.evictionLimit()+margin, u.reserve())
}

// spareForNewest returns how much more the newest backup may take. It is never less than spare.
func (u usage) spareForNewest() int64 { return max(u.spare(), u.free-u.floor()) }

// spare returns how much more the backups may take while older ones stay. It is negative if they have too much.
func (u usage) spare() int64 {
	small := min(u.total/smallShare-u.ours, u.free-logRoom)
	if u.free+u.ours >= u.evictionLimit() { // otherwise the disk is beyond the limit even without backups
		small = min(small, u.free-u.evictionLimit()-logRoom)
	}
	return max(u.free-u.reserve(), small)
}

// Disk shares the space for backups between a host's snapshots and the copies of other hosts.
type Disk struct {
	dir     string
	measure func() (usage, error)

	mu      sync.Mutex
	claimed int64 // by the writes that are under way
}

// NewDisk returns the Disk with this directory of snapshots, which need not exist yet.
func NewDisk(snapshotDir string) *Disk {
	return &Disk{dir: snapshotDir, measure: func() (usage, error) { return measureUsage(snapshotDir) }}
}

func measureUsage(dir string) (usage, error) {
	stat, err := disk.Usage(dir)
	for parent := dir; errors.Is(err, fs.ErrNotExist) && parent != filepath.Dir(parent); {
		parent = filepath.Dir(parent)
		stat, err = disk.Usage(parent)
	}
	if err != nil {
		return usage{}, fmt.Errorf("read the free space of %s: %w", dir, err)
	}
	return usage{total: int64(stat.Total), free: int64(stat.Free), ours: sumFileSizes(dir) + sumFileSizes(CopiesDir(dir))}, nil
}

func sumFileSizes(dir string) (sum int64) {
	entries, _ := os.ReadDir(dir) // the next write reports a directory that it cannot use
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			sum += info.Size()
		}
	}
	return sum
}

// claim sets space aside until a write has ended. The limit is usage.spare or usage.spareForNewest. If there is too little,
// the error is a *shortage.
func (d *Disk) claim(size int64, limit func(usage) int64) (release func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	u, err := d.measure()
	if err != nil {
		return nil, err
	}
	if size+d.claimed > limit(u) {
		return nil, &shortage{dir: d.dir, usage: u, size: size + d.claimed}
	}
	d.claimed += size
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.claimed -= size
	}, nil
}

// shortage refuses a write of some size.
type shortage struct {
	usage
	dir  string
	size int64
}

func (s *shortage) Error() string {
	return fmt.Sprintf("%s has no room for it: it needs %s, and %s are free; backups leave %s, so that no pod is evicted: free space there",
		s.dir, text.Size(s.size), text.Size(s.free), text.Size(s.floor()))
}
