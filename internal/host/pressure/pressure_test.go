package pressure

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"suffrage/internal/rules/cause"
)

func TestLoadBetweenTwoReadings(t *testing.T) {
	for group, limited := range map[string]string{"0::/system.slice/k3s.service": "system.slice", "3:cpu,cpuacct:/k3s": "cpu,cpuacct/k3s"} {
		root := t.TempDir()
		readAt := func(second int) Counters {
			psi := func(percent int) string {
				return fmt.Sprintf("some avg10=0 avg60=0 avg300=0 total=%d\n", second*percent*10_000)
			}
			for name, content := range map[string]string{
				"proc/pressure/cpu": psi(50), "proc/pressure/memory": psi(20), "proc/pressure/io": psi(10), "proc/7/cgroup": group,
				"proc/stat":                              fmt.Sprintf("cpu  %d 0 0 0 0 0 0 %d 0 0\n", 75*second, 25*second),
				"proc/7/task/8/schedstat":                fmt.Sprintf("1 %d000000 1\n", 400*second),
				"proc/meminfo":                           fmt.Sprintf("MemTotal: 1000 kB\nMemAvailable: %d kB\n", 220-second),
				"proc/vmstat":                            fmt.Sprintf("pswpin %d\n", 300*second),
				"sys/fs/cgroup/" + limited + "/cpu.stat": fmt.Sprintf("nr_periods %d\nnr_throttled %d\n", 10*second, 8*second),
			} {
				file := filepath.Join(root, name)
				if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			return Read(root, ScopeOfProcess(root, 7), time.Unix(int64(second), 0))
		}
		first := readAt(100)
		want := cause.Load{CPU: 0.5, Memory: 0.2, IO: 0.1, Queued: 0.4, Steal: 0.25, Throttled: 0.8, MemoryUsed: 0.98, SwapIns: 300}
		if got := readAt(200).Since(first); got != want {
			t.Errorf("%s: got %+v, want %+v", group, got, want)
		}
		if got := Read(t.TempDir(), Scope{}, time.Unix(300, 0)).Since(first); got != (cause.Load{}) {
			t.Errorf("a kernel without counters: %+v", got)
		}
	}
}
