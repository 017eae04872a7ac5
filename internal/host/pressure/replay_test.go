package pressure

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"suffrage/internal/rules/cause"
)

// k3s is the scope that an agent gets from systemd.
var k3s = Scope{unitGroup: "/system.slice/k3s.service"}

// plant writes files below a new directory. Each line has a path and the quoted content.
func plant(t *testing.T, lines string) string {
	t.Helper()
	dir := t.TempDir()
	for line := range strings.Lines(lines) {
		name, quoted, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name == "#" || name == "" {
			continue
		}

		content, err := strconv.Unquote(quoted)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// replay returns the load between the two readings of a capture. Its first line says where it comes from.
// Later lines replace files of the capture.
func replay(t *testing.T, name string, etcd Scope, later string) cause.Load {
	t.Helper()
	capture, err := os.ReadFile(filepath.Join("testdata", name+".txt"))
	if err != nil {
		t.Fatal(err)
	}
	dir := plant(t, string(capture)+later)

	read := func(reading string) Counters {
		// Both readings need the same root, because groups are known by their directory.
		root := filepath.Join(dir, "root")
		if err := errors.Join(os.RemoveAll(root), os.Rename(filepath.Join(dir, reading), root)); err != nil {
			t.Fatal(err)
		}

		var uptime float64
		text, _ := os.ReadFile(filepath.Join(root, "proc/uptime"))
		if _, err := fmt.Sscan(string(text), &uptime); err != nil {
			t.Fatal(err)
		}
		return Read(root, etcd, time.UnixMilli(int64(1000*uptime)))
	}
	return read("newer").Since(read("older"))
}

// explain returns all that is said about a voter that keeps standing still under a load.
func explain(load cause.Load, restarts int) (words string) {
	voter := cause.Voter{Name: "h1", Load: &load, Restarts: restarts}
	voter.Pauses.Add(400*time.Millisecond, 20)
	for _, f := range cause.Find(cause.Evidence{Period: 20_000, Voters: []cause.Voter{voter}}) {
		words += fmt.Sprintln(f.Summary, f.Evidence, f.Remedy)
	}
	return words
}

func TestCapturedShortagesAreNamed(t *testing.T) {
	for name, want := range map[string]string{
		"cpu-quota":                  "A CPU limit throttled etcd",
		"memory-high":                "holds it back at 12",
		"swapping":                   "It swaps in",
		"swapping-without-pressure":  "It swaps in",
		"thrashing":                  "It thrashes",
		"thrashing-without-pressure": "It thrashes",
		"oom-kill":                   "ran out of memory, and killed",
		"oom-kill-without-pressure":  "ran out of memory, and killed",
	} {
		if words := explain(replay(t, name, k3s, ""), 0); !strings.Contains(words, want) {
			t.Errorf("%s: %q is missing in: %s", name, want, words)
		}
	}
}

// A host that thrashes may be too slow to time its etcd.
func TestThrashingNeedsNoOtherSign(t *testing.T) {
	for _, name := range []string{"thrashing", "thrashing-without-pressure"} {
		load := replay(t, name, k3s, "")
		found := cause.Find(cause.Evidence{Period: 20_000, Voters: []cause.Voter{{Name: "h1", Load: &load}}})
		if len(found) != 1 || found[0].Cause != cause.Memory {
			t.Errorf("%s: got %+v for %+v", name, found, load)
		}
	}
}

func TestMildThrashingNeedsASlowEtcd(t *testing.T) {
	load := replay(t, "thrashing-without-pressure", k3s, "")
	load.MajorFaults = 60
	if found := cause.Find(cause.Evidence{Period: 20_000, Voters: []cause.Voter{{Name: "h1", Load: &load}}}); len(found) > 0 {
		t.Errorf("got %+v", found)
	}
	if words := explain(load, 0); !strings.Contains(words, "It thrashes") {
		t.Errorf("got: %s", words)
	}
}

// A host that is short of memory also keeps its processors busy.
func TestBusyProcessorHidesNoShortageOfMemory(t *testing.T) {
	for _, name := range []string{"thrashing", "swapping", "oom-kill"} {
		for _, kernel := range []string{"", "-without-pressure"} {
			load := replay(t, name+kernel, k3s, "")
			load.Queued, load.Throttled, load.Steal = 0.7, 0.7, 0.7

			if words := explain(load, 0); !strings.Contains(words, "too little memory") || strings.Contains(words, "processor") {
				t.Errorf("%s%s: got: %s", name, kernel, words)
			}
		}
	}
}

// Each case changes one thing in a capture.
func TestThrashingNeedsAllThreeSigns(t *testing.T) {
	counters := func(text string) string { return `older/proc/vmstat ""` + "\n" + `newer/proc/vmstat "` + text + `"` }
	const roomy = `/proc/meminfo "MemTotal: 1000 kB\nMemAvailable: 700 kB"` + "\n"

	for name, c := range map[string]struct {
		later    string
		thrashes bool
	}{
		"Linux before 5.9": {counters(`workingset_refault 900000\npgmajfault 40000`), true},
		"free memory":      {"older" + roomy + "newer" + roomy, false},
		"few major faults": {counters(`workingset_refault_file 900000\npgmajfault 30`), false},
		"no refaults":      {counters(`pgmajfault 40000`), false},
	} {
		if load := replay(t, "thrashing-without-pressure", k3s, c.later); (load.MajorFaults > 0) != c.thrashes {
			t.Errorf("%s: got %+v", name, load)
		}
	}
}

// The unit has no control group while it waits for its restart.
func TestKillAtTheUnitsLimitIsNamed(t *testing.T) {
	limited := k3s
	limited.hasMemoryMax = true
	load := replay(t, "memory-max", limited, "")
	if words := explain(load, 1); !strings.Contains(words, "at that limit") || load.OOMKills != 0 {
		t.Errorf("got %+v: %s", load, words)
	}
}

func TestKillAtAnotherLimitIsNoShortage(t *testing.T) {
	load := replay(t, "memory-max", Scope{unitGroup: "/system.slice/other.service"}, "")
	if load.OOMKills+load.LimitKills != 0 || load.MemoryLimit != 0 {
		t.Errorf("got %+v", load)
	}
}

func TestHealthyHostHasMemory(t *testing.T) {
	for _, name := range []string{"healthy", "large-file"} {
		load := replay(t, name, Scope{unitGroup: "/system.slice/suffrage-member.service"}, "")
		if words := explain(load, 0); cause.IsShortage(load) || strings.Contains(words, "too little memory") {
			t.Errorf("%s: got %+v: %s", name, load, words)
		}
	}
}

// The page cache fills every limit in time.
func TestLimitThatOnlyTheCacheReachesIsHarmless(t *testing.T) {
	const unit = "/sys/fs/cgroup/system.slice/suffrage-member.service/"
	later := "older" + unit + `memory.max "100000000"` + "\nnewer" + unit + `memory.max "100000000"` +
		"\nnewer" + unit + `memory.events "max 5000"`
	if load := replay(t, "healthy", Scope{unitGroup: "/system.slice/suffrage-member.service"}, later); load.MemoryLimit != 0 {
		t.Errorf("got %+v", load)
	}
}

func TestShortageIsNotDeniedWithoutPressure(t *testing.T) {
	if words := explain(cause.Load{Busy: 0.05}, 0); !strings.Contains(words, "counts no pressure") {
		t.Errorf("got: %s", words)
	}
}

func TestKillsUnderVersion1(t *testing.T) {
	const noLimit, limit = "9223372036854771712", "1073741824"
	for _, c := range []struct {
		why, limit      string
		kills, reclaims int
		want            cause.Load
	}{
		{"the host runs out of memory", noLimit, 1, 400, cause.Load{OOMKills: 1}},
		{"a pod reaches its limit", noLimit, 1, 0, cause.Load{}},
		{"K3s has a limit", limit, 1, 2, cause.Load{LimitKills: 1}},
		{"the host frees its cache", limit, 0, 400, cause.Load{}},
	} {
		read := func(second int64, kills, reclaims int) Counters {
			counts := fmt.Sprintf("oom_kill %d\nallocstall_normal %d\nallocstall_movable %[2]d\n", 3+kills, 50+reclaims/2)
			return Read(plant(t, fmt.Sprintf(`proc/vmstat %q
				proc/self/cgroup "4:memory:/user.slice\n0::/user.slice"
				sys/fs/cgroup/memory/memory.stat ""
				sys/fs/cgroup/memory/system.slice/k3s.service/memory.limit_in_bytes %q`, counts, c.limit)), k3s, time.Unix(second, 0))
		}
		if got := read(20, c.kills, c.reclaims).Since(read(0, 0, 0)); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.why, got, c.want)
		}
	}
}
