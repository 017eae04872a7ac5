// Package cost_test measures what an idle fleet sends, what it writes to its disks, and what a look at it costs.
// `make bench-limits` runs it.
package cost_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
)

const (
	// window is 100 samples. All that an idle fleet does often, it does at least once in a window.
	window = 5 * time.Minute
	// goal is the most that six hosts may send, in MB a day.
	goal = 1000
)

// The rows that the test checks.
const (
	total   = "traffic: all of Suffrage"
	standby = "traffic: the busiest standby"
)

// TestIdleFleet measures six hosts. With more, it compares them with five.
func TestIdleFleet(t *testing.T) {
	hosts, err := strconv.Atoi(os.Getenv("SUFFRAGE_COST_HOSTS"))
	if err != nil {
		t.Skip("takes minutes; make bench-limits runs it")
	}
	if hosts < demoHosts || hosts > maxHosts {
		t.Fatalf("HOSTS=%d: give %d to %d", hosts, demoHosts, maxHosts)
	}
	if hosts == demoHosts {
		f := startFleet(t, demoHosts)
		if sent := f.measure()[total]; sent > goal {
			t.Errorf("six hosts send %.0f MB a day, and the goal is %d", sent, goal)
		}
		f.compareCommands()
		return
	}

	const few = 5
	f := startFleet(t, few)
	small := f.measure()
	f.growTo(hosts)
	large := f.measure()
	limits := map[string]float64{standby: 2, total: 1.5 * float64(hosts) / few}
	for row, limit := range limits {
		growth := large[row] / small[row]
		t.Logf("%s: %.1f times as much", row, growth)
		if hosts > 11 && growth > limit { // up to there all hosts ping each other
			t.Errorf("%s: want at most %.1f times", row, limit)
		}
	}
}

// measure waits until the windows are full, and counts for one more. It logs and returns MB a day, by row.
func (f *fleet) measure() map[string]float64 {
	time.Sleep(window)
	f.startCounters()
	began, before := time.Now(), f.readDiskWrites()
	time.Sleep(window)
	rows := f.readCounters()
	var standbys []float64
	for n := voters + 1; n <= f.hosts; n++ {
		standbys = append(standbys, rows[address(n)])
		delete(rows, address(n))
	}
	slices.Sort(standbys)
	rows[standby], rows["traffic: a typical standby"] = standbys[len(standbys)-1], standbys[len(standbys)/2]
	for process, written := range f.readDiskWrites() {
		if _, ok := before[process]; !ok {
			f.t.Errorf("%s has restarted, so the fleet was not idle", process.role)
		}
		row := "disk: " + process.role
		rows[row] = max(rows[row], written-before[process])
	}
	days := time.Since(began).Hours() / 24
	for _, row := range slices.Sorted(maps.Keys(rows)) {
		rows[row] /= 1e6 * days
		f.t.Logf("%d hosts  %-45s %6.0f MB a day", f.hosts, row, rows[row])
		if rows[row] == 0 && strings.HasPrefix(row, "traffic") {
			f.t.Errorf("%s: nothing was counted", row)
		}
	}
	return rows
}

// startCounters counts whole IP packets in both directions. Only pings come from their host's address. All other
// clients have 127.0.0.1, and most of their traffic is the leading controller's.
func (f *fleet) startCounters() {
	const anyone, ours = "0.0.0.0/0", "{ 2379, 7400 }"
	rules := "ip saddr " + behindRelays + " accept\nip daddr " + behindRelays + " accept\n"
	type counter struct{ row, client, server, ports string }
	const voter = "traffic: a voter"
	counters := []counter{
		{total, anyone, anyone, ours},
		{"traffic: all of Suffrage, port 2379", anyone, anyone, "2379"},
		{"traffic: all of Suffrage, port 7400", anyone, anyone, "7400"},
		{"traffic: etcd's own, port 2380", anyone, anyone, "2380"},
		{voter, anyone, address(3), ours}, {voter, address(3), anyone, ours},
		{"traffic: the leading controller adds at most", "127.0.0.1", anyone, ours},
	}
	for n := voters + 1; n <= f.hosts; n++ {
		counters = append(counters, counter{address(n), anyone, address(n), ours}, counter{address(n), address(n), anyone, ours})
	}
	for _, c := range counters {
		rules += fmt.Sprintf("ip saddr %s ip daddr %s tcp dport %s counter comment %q\n", c.client, c.server, c.ports, c.row)
		rules += fmt.Sprintf("ip daddr %s ip saddr %s tcp sport %s counter comment %q\n", c.client, c.server, c.ports, c.row)
	}
	f.run("nft", "table ip cost { chain out { type filter hook output priority 0;\n"+rules+"}\n}")
}

// readCounters returns the bytes of each row, and deletes the counters.
func (f *fleet) readCounters() map[string]float64 {
	rows := map[string]float64{}
	for _, m := range regexp.MustCompile(`bytes (\d+) comment "(.*)"`).FindAllStringSubmatch(f.run("nft", "list table ip cost"), -1) {
		bytes, err := strconv.ParseFloat(m[1], 64)
		f.must(err)
		rows[m[2]] += bytes
	}
	f.run("nft", "delete table ip cost")
	if len(rows) == 0 {
		f.t.Fatal("nft lists no counters")
	}
	return rows
}

type process struct {
	pid  int
	role string
}

// readDiskWrites returns the bytes that each of the fleet's services has sent to the disk.
func (f *fleet) readDiskWrites() map[process]float64 {
	roles := map[string]string{"agent": "an agent", "controller": "a controller", "member": "an etcd member"}
	all, err := procfs.AllProcs()
	f.must(err)
	written := map[process]float64{}
	for _, p := range all {
		args, _ := p.CmdLine() // a process that has ended has none
		if len(args) == 4 && roles[args[1]] != "" && filepath.Dir(filepath.Dir(args[3])) == f.dir {
			io, err := p.IO()
			f.must(err)
			written[process{p.PID, roles[args[1]]}] = float64(io.WriteBytes)
		}
	}
	return written
}
