package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/timeline"
	"suffrage/mesh-tests/loopback"
)

// TestLimits measures the commands that read files, each on as much as it takes or as a
// controller keeps: docs/7-background/performance.md.
func TestLimits(t *testing.T) {
	if os.Getenv("SUFFRAGE_LIMITS") == "" {
		t.Skip("takes minutes and 1 GB of disk; make bench-limits runs it")
	}
	program, dir := loopback.Program(t), t.TempDir()
	t.Log("| command | input | processor | memory |")
	run := func(command, input string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, append(strings.Fields(command), args...)...)
		var said bytes.Buffer
		cmd.Stderr = &said
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		for most := 0; ; {
			select {
			case err := <-ended:
				if err != nil {
					t.Errorf("%s: %v\n%.1000s", command, err, &said)
				}
				cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
				t.Logf("| `suffrage %s` | %s | %.1f s | %d MB |", command, input, cpu.Seconds(), most>>10)
				return
			case <-time.After(20 * time.Millisecond):
				most = max(most, ownMemory(cmd.Process.Pid))
			}
		}
	}

	in := manyHosts()
	records := filepath.Join(dir, "decisions")
	r := control.Recorder{Dir: records, MaxFiles: 200, MaxBytes: 256 << 20}
	for i := range r.MaxFiles {
		in.Now = in.Now.Add(time.Second)
		if err := r.Keep(in, membership.Decision{At: in.Now, Kind: membership.Steady}); err != nil {
			t.Fatal(err)
		}
		if files, _ := filepath.Glob(filepath.Join(records, "*")); len(files) <= i {
			break // the oldest had to go
		}
	}
	files, err := filepath.Glob(filepath.Join(records, "*"))
	if err != nil || len(files) == 0 {
		t.Fatal(err)
	}
	run("decide", "1000 hosts, 7 voters", "-f", files[0])
	run("replay", fmt.Sprintf("%d such files, 256 MB", len(files)), records)
	run("report", "30 hosts, 256 MB", "--from", "52w", writeTimeline(t, dir))
	run("identity show", "a list of 1000 hosts", "--dir", dir, "--roster", manyKeys(t, dir))
	run("snapshot verify", "1 GB", largeSnapshot(t))
}

// ownMemory is what a process holds now without the files that it maps, in KiB; 0 after its end.
func ownMemory(pid int) (kib int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if _, after, ok := strings.Cut(string(status), "RssAnon:"); ok {
		_, _ = fmt.Sscan(after, &kib)
	}
	return kib
}

// manyHosts are the inputs of the largest fleet: a small one whose last standby is there 992 times.
func manyHosts() membership.Inputs {
	in := pagetest.Fleet{Voters: 7, Hosts: 8}.Look(time.Now().UTC()).Inputs
	last := in.View.Hosts[7]
	readings := slices.Clone(in.Readings)
	for i := 9; i <= identity.MaxHosts; i++ {
		h := last
		h.Name, h.Address = fmt.Sprint("h", i), fmt.Sprintf("100.64.%d.%d", i/250, i%250+1)
		in.View.Hosts = append(in.View.Hosts, h)
		for _, r := range readings {
			if r.Host == last.Name || r.Peer == last.Name {
				r.Host, r.Peer = strings.Replace(r.Host, last.Name, h.Name, 1), strings.Replace(r.Peer, last.Name, h.Name, 1)
				in.Readings = append(in.Readings, r)
			}
		}
	}
	return in
}

// writeTimeline writes as many moments as a controller keeps.
func writeTimeline(t *testing.T, dir string) string {
	t.Helper()
	in := pagetest.Fleet{Voters: 5, Hosts: 30}.Look(time.Now().UTC()).Inputs
	m := timeline.MomentOf(in, membership.Decide(in))
	m.Next = fitness.Duration(2 * time.Minute)
	line, err := m.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "all"+control.TimelineSuffix)
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	stamp := []byte(in.Now.Format(time.RFC3339Nano))
	if bytes.Count(line, stamp) != 1 {
		t.Fatalf("not one time %s in %.200s", stamp, line)
	}
	n := (256 << 20) / len(line)
	for i := range n {
		at := in.Now.Add(time.Duration(i-n) * time.Minute)
		if _, err := f.Write(bytes.Replace(line, stamp, []byte(at.Format(time.RFC3339Nano)), 1)); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

// manyKeys writes the longest list of hosts, and the key of the first.
func manyKeys(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	b.WriteString("hosts:\n")
	for i := 1; i <= identity.MaxHosts; i++ {
		key, err := identity.GenerateKey()
		if err == nil && i == 1 {
			err = key.Save(filepath.Join(dir, "host.key"))
		}
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&b, "  - {name: h%d, address: 100.64.%d.%d, fingerprint: %q}\n", i, i/250, i%250+1, key.Fingerprint())
	}
	path := filepath.Join(dir, "roster.yaml")
	if err := os.WriteFile(path, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// largeSnapshot is of a member with 1 GB of data.
func largeSnapshot(t *testing.T) string {
	t.Helper()
	m := membertest.New(t, membertest.Options{Size: 1}).Members[0]
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Config.AdvertiseClient}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	value := strings.Repeat("v", 1<<20)
	for i := range 1000 {
		if _, err := client.Put(t.Context(), fmt.Sprint("/large/", i), value); err != nil {
			t.Fatal(err)
		}
	}
	from, err := client.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	path := filepath.Join(t.TempDir(), "large.db")
	to, err := os.Create(path)
	if err == nil {
		_, err = io.Copy(to, from)
	}
	if err := errors.Join(err, to.Close()); err != nil {
		t.Fatal(err)
	}
	return path
}
