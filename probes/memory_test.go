package probes_test

import (
	"fmt"
	"strings"
	"testing"

	"suffrage/probes"
)

func TestReadMemory(t *testing.T) {
	const gib = int64(1 << 30)
	for _, tt := range []struct {
		file string
		why  string
		want probes.Memory
	}{
		{"host.tree", "no limit is the host's own figures", probes.Memory{Available: 6000000 << 10, Total: 8000000 << 10}},
		{"container-v2.tree", "4 GiB minus the 3 GiB used, of which 2073741824 bytes can be reclaimed",
			probes.Memory{Available: 4*gib - (3*gib - 2073741824), Total: 4 * gib}},
		{"container-v1.tree", "2 GiB minus the 1 GiB used, of which half can be reclaimed; the own group's total, not its children's",
			probes.Memory{Available: 2*gib - gib/2, Total: 2 * gib}},
	} {
		got, err := probes.ReadMemory(plant(t, tt.file))
		if err != nil || got != tt.want {
			t.Errorf("%s: %+v, %v, want %+v: %s", tt.file, got, err, tt.want, tt.why)
		}
	}
}

func TestZFSCacheIsAvailable(t *testing.T) {
	for _, tt := range []struct {
		why                              string
		total, size, least, machine, max int64 // in MiB; 0 leaves the line or the limit out
		want                             int64
	}{
		{"all above c_min", 8000, 4000, 250, 8000, 0, 4750},
		{"a ZFS that does not report the machine's memory", 8000, 4000, 250, 0, 0, 4750},
		{"a cache that may not shrink", 8000, 3900, 4000, 8000, 0, 1000},
		{"never more than there is", 8000, 7500, 250, 8000, 0, 8000},
		{"a container's limit still counts", 8000, 4000, 250, 8000, 2000, 2000},
		{"a container's own meminfo", 4000, 2000, 250, 32000, 0, 1000},
		{"the same, known only by the cache's size", 2000, 4000, 250, 0, 0, 1000},
	} {
		root := t.TempDir()
		put(t, root, fmt.Sprintf(`proc/meminfo = MemTotal: %d kB\nMemAvailable: 1024000 kB\n`, tt.total<<10))
		stats := fmt.Sprintf(`9 1 0x01 147 39984 1 2\nname type data\nc_min 4 %d\nsize 4 %d\n`, tt.least<<20, tt.size<<20)
		if tt.machine > 0 {
			stats += fmt.Sprintf(`memory_all_bytes 4 %d\n`, tt.machine<<20)
		}
		put(t, root, "proc/spl/kstat/zfs/arcstats = "+stats)
		if tt.max > 0 {
			put(t, root, `proc/self/cgroup = 0::/\n`)
			put(t, root, fmt.Sprint("sys/fs/cgroup/memory.max = ", tt.max<<20))
			put(t, root, "sys/fs/cgroup/memory.current = 0")
			put(t, root, "sys/fs/cgroup/memory.stat = anon 0")
		}
		if m, err := probes.ReadMemory(root); err != nil || m.Available != tt.want<<20 {
			t.Errorf("%s: %d MiB available, %v; want %d", tt.why, m.Available>>20, err, tt.want)
		}
	}
}

func TestReadMemoryRefuses(t *testing.T) {
	for _, tt := range []struct{ why, line, want string }{
		{"zero total is an error, not nothing available", `proc/meminfo = MemTotal: 0 kB\nMemAvailable: 0 kB\n`, "MemTotal"},
		{"an old kernel", `proc/meminfo = MemTotal: 100 kB\nMemFree: 3 kB\n`, "MemAvailable"},
		{"more available than there is", `proc/meminfo = MemTotal: 100 kB\nMemAvailable: 101 kB\n`, "available of"},
		{"not a number", `proc/meminfo = MemTotal: x kB\n`, "memory"},
		{"no procfs", `proc/other = x`, "meminfo"},
		{"a limit that is no number", "sys/fs/cgroup/memory/memory.limit_in_bytes = lots\\n", "bytes or max"},
		{"a limit of nothing", "sys/fs/cgroup/memory/memory.limit_in_bytes = 0\\n", "0 bytes"},
	} {
		root := t.TempDir()
		if strings.HasPrefix(tt.line, "sys") {
			root = plant(t, "container-v1.tree")
		}
		put(t, root, tt.line)
		if m, err := probes.ReadMemory(root); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %+v, %v, want %q in the error", tt.why, m, err, tt.want)
		}
	}
}

func TestReadMemoryHere(t *testing.T) {
	m, err := probes.ReadMemory("/")
	if err != nil || m.Total < 1<<26 || m.Available <= 0 || m.Available > m.Total {
		t.Errorf("%+v, %v", m, err)
	}
}

func BenchmarkReadMemory(b *testing.B) {
	for b.Loop() {
		if _, err := probes.ReadMemory("/"); err != nil {
			b.Fatal(err)
		}
	}
}
