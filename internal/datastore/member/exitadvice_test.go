package member_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"suffrage/internal/datastore/member/membertest"
)

// stopped ends a member as systemd does.
func stopped(t *testing.T, m *membertest.Member) {
	t.Helper()
	m.Signal(syscall.SIGTERM)
	if log, err := m.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
}

// The machine of a voter is set back to a snapshot. The leader knows that it had more.
func TestSetBack(t *testing.T) {
	t.Parallel()
	c := membertest.New(t, membertest.Options{})
	m := c.Members[2]
	stopped(t, m)
	before := filepath.Join(t.TempDir(), "etcd")
	if err := os.CopyFS(before, os.DirFS(m.Config.DataDir)); err != nil {
		t.Fatal(err)
	}
	m.Start(false, false)
	m.WaitServing()
	cl := put(t, c.Endpoints(), "k")
	for range 20 {
		if _, err := cl.Put(t.Context(), "k", "v"); err != nil {
			t.Fatal(err)
		}
	}
	stopped(t, m)
	m.Config.DataDir = before
	if err := os.Chmod(before, 0o700); err != nil {
		t.Fatal(err)
	}
	m.Start(false, false)
	endsWith(t, m, "this datastore is older than what this member confirmed")
}

func TestDamagedLog(t *testing.T) {
	t.Parallel()
	m := membertest.New(t, membertest.Options{Size: 1}).Members[0]
	put(t, []string{m.Config.AdvertiseClient}, "a key that can be found")
	stopped(t, m)
	logs, err := filepath.Glob(filepath.Join(m.Config.DataDir, "member", "wal", "*.wal"))
	if err != nil || len(logs) == 0 {
		t.Fatal(logs, err)
	}
	for _, path := range logs {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		mustWrite(t, path, strings.ReplaceAll(string(data), "can be found", "was damaged!"), 0o600)
	}
	m.Start(false, false)
	endsWith(t, m, "this datastore is damaged")
}

// endsWith waits for the end and wants its cause in the last words, and no stack.
func endsWith(t *testing.T, m *membertest.Member, cause string) {
	t.Helper()
	log, err := m.Wait()
	lines := strings.Split(strings.TrimSpace(log), "\n")
	last := lines[len(lines)-1]
	if err == nil || !strings.Contains(last, cause) || !strings.Contains(last, "docs/5-trouble/recovery.md#a-damaged-or-outdated-datastore") {
		t.Errorf("it ended with %v and these last words: %s", err, last)
	}
}
