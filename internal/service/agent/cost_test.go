package agent

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"suffrage/fitness"
	"suffrage/probes"
)

// TestAgentCost measures what one agent costs. Five real agents run as processes of their own
// with the default period and a full record. Each is asked for its report once a period, as a
// controller does. It takes some minutes and only checks bounds, so it has to be asked for:
//
//	SUFFRAGE_AGENT_COST=2m go test -run TestAgentCost -v ./internal/service/agent
//
// docs/7-background/performance.md has the current figures.
func TestAgentCost(t *testing.T) {
	length, err := time.ParseDuration(os.Getenv("SUFFRAGE_AGENT_COST"))
	if err != nil {
		t.Skip("takes minutes; make bench-limits runs it")
	}
	f := newTestFleet(t, "h1", "h2", "h3", "h4", "h5")
	program := filepath.Join(t.TempDir(), "suffrage")
	if out, err := exec.Command("go", "build", "-o", program, "suffrage/cmd/suffrage").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	dropFromCache(t, program)
	roster, err := os.ReadFile(f.roster)
	if err != nil {
		t.Fatal(err)
	}
	var pids []int
	for i, n := range f.names {
		dir := t.TempDir()
		settings := fmt.Sprintf("host: %s\ndir: %s\ndata: %s\nagent:\n  metrics: 127.0.77.%d:7401\n", n, dir, filepath.Join(dir, "data"), i+1)
		for name, b := range map[string][]byte{"roster.yaml": roster, "suffrage.yaml": []byte(settings)} {
			if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.keys[n].Save(filepath.Join(dir, "host.key")); err != nil {
			t.Fatal(err)
		}
		saveFullRecord(t, filepath.Join(dir, "data", "agent"), f.names...)
		c := exec.Command(program, "agent", "--config", filepath.Join(dir, "suffrage.yaml"))
		c.Stderr = f.log
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = c.Process.Signal(os.Interrupt)
			if err := c.Wait(); err != nil {
				t.Errorf("agent of %s: %v\n%s", n, err, f.log.text.String())
			}
		})
		pids = append(pids, c.Process.Pid)
	}
	client := f.client("h1")
	after := map[string]uint64{}
	pull := func() {
		for _, n := range f.names {
			r, err := client.Pull(t.Context(), n, after[n])
			if err != nil {
				t.Log(err)
				continue
			}
			after[n] = r.Last
		}
	}
	period := DefaultConfig().Period.Std()
	for range 10 { // by then the connections are open and the memory is stable
		time.Sleep(period)
		pull()
	}
	before := usage(t, pids)
	begun := time.Now()
	for time.Since(begun) < length {
		time.Sleep(period)
		pull()
	}
	took := time.Since(begun).Seconds()
	var cpu, rss, own float64
	for i, u := range usage(t, pids) {
		share, mib, ownMiB := (u.cpu-before[i].cpu)/took*100, u.rss/(1<<20), u.anon/(1<<20)
		t.Logf("%s: %.2f %% of a core, %.1f MiB resident (%.1f MiB of it not backed by the program's file)", f.names[i], share, mib, ownMiB)
		cpu, rss, own = max(cpu, share), max(rss, mib), max(own, ownMiB)
	}
	r, err := client.Pull(t.Context(), "h1", 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the worst of %d agents, over %.0f s at a period of %v: %.2f %% of a core, %.1f MiB; h1 has %d samples of rtt to h2",
		len(pids), took, period, cpu, rss, len(series(r, fitness.RTT, "h2").Samples))
	if n := len(series(r, fitness.RTT, "h2").Summaries); n < fitness.RecordSize-1 {
		t.Errorf("h1 has %d summaries, want a full record", n)
	}
	if cpu >= 1 || rss >= 40 || own >= 20 {
		t.Error("over the goal of 1 % of a core and 40 MiB, of which 20 MiB are its own")
	}
	if strings.Contains(f.log.text.String(), "WARN") {
		t.Logf("log:\n%s", f.log.text.String())
	}
}

// dropFromCache makes the kernel read a program from the disk, as it does after a boot. A program that comes straight
// from the linker counts up to 9 MiB more as resident than the same one after a boot or an installation.
func dropFromCache(t *testing.T, path string) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)); err != nil {
		t.Fatal(err)
	}
}

// TestRecordCost compares the bytes that the record and the disk probes write in a day.
func TestRecordCost(t *testing.T) {
	const day, runs = 24 * time.Hour, 20
	wal, commit := probes.NewWAL(t.TempDir()), probes.NewCommit(t.TempDir())
	defer wal.Close()
	defer commit.Close()
	self, err := procfs.Self()
	if err != nil {
		t.Fatal(err)
	}
	written := func() int64 {
		for range runs {
			_, walErr := wal.Run()
			if _, err := commit.Run(); err != nil || walErr != nil {
				t.Fatal(errors.Join(walErr, err))
			}
		}
		io, err := self.IO()
		if err != nil {
			t.Fatal(err)
		}
		return int64(io.WChar)
	}
	before := written()
	probed := (written() - before) / runs * int64(day/recordPeriod)
	for _, n := range []int{5, MaxPeers} {
		var peers []string
		for i := range n {
			peers = append(peers, fmt.Sprint("host-", i))
		}
		dir := t.TempDir()
		size := saveFullRecord(t, dir, peers...)
		if _, all, err := readRecord(filepath.Join(dir, recordName)); err != nil || len(all) != n+3 {
			t.Errorf("%d peers: read %d series, %v", n, len(all), err)
		}
		daily := size * int64(day/saveEvery)
		t.Logf("%d peers: %d bytes, %d a day, at most %d; the probes write %d", n, size, daily, size*int64(day/saveGap), probed)
		if daily > probed/20 {
			t.Errorf("%d peers: the record adds more than 5 %% to what the probes write", n)
		}
	}
}

type used struct{ cpu, rss, anon float64 } // seconds, bytes

func usage(t *testing.T, pids []int) []used {
	t.Helper()
	var out []used
	for _, pid := range pids {
		p, err := procfs.NewProc(pid)
		if err != nil {
			t.Fatal(err)
		}
		stat, err := p.Stat()
		if err != nil {
			t.Fatal(err)
		}
		status, err := p.NewStatus()
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, used{stat.CPUTime(), float64(status.VmRSS), float64(status.RssAnon)})
	}
	return out
}
