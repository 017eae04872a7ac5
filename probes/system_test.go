package probes_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/probes"
)

func TestReadSystem(t *testing.T) {
	s, err := probes.ReadSystem(t.Context(), "/")
	if err != nil {
		t.Fatal(err)
	}
	if s.Kernel == "" || s.OS == "" || s.Booted.After(time.Now()) || s.Booted.Year() < 2000 {
		t.Errorf("%+v", s)
	}
}

// The kernel's ID is the same in each boot of a container.
func TestBootOfAContainer(t *testing.T) {
	root := t.TempDir()
	put(t, root, "run/systemd/container = systemd-nspawn")
	if err := os.Symlink("/proc", filepath.Join(root, "proc")); err != nil {
		t.Fatal(err)
	}
	var ids []string
	for _, booted := range []int64{1000, 1000, 2000} {
		err := os.Chtimes(filepath.Join(root, "run/systemd/container"), time.Time{}, time.Unix(booted, 0))
		s, unread := probes.ReadSystem(t.Context(), root)
		if err != nil || unread != nil {
			t.Fatal(err, unread)
		}
		ids = append(ids, s.BootID)
	}
	var id unix.Statfs_t // these tests may run in a container that has its own ID
	own := unix.Statfs("/proc/sys/kernel/random/boot_id", &id) == nil && id.Type != unix.PROC_SUPER_MAGIC
	if ids[0] != ids[1] || (ids[1] == ids[2]) != own {
		t.Errorf("two starts of the agent, and one after a reboot: %q", ids)
	}
}

func TestSteal(t *testing.T) {
	var s probes.Steal
	for _, step := range []struct {
		why, cpu string
		want     float64
	}{
		{"since the machine started", "100 0 100 700 0 0 0 100 0 0", 0.1},
		{"since the sample before", "150 0 150 750 0 0 0 150 0 0", 0.25},
		{"nothing has happened since", "150 0 150 750 0 0 0 150 0 0", 0},
		{"the kernel counts guests' time back", "200 0 200 900 0 0 0 140 0 0", 0},
	} {
		root := t.TempDir()
		put(t, root, "proc/stat = cpu  "+step.cpu+`\ncpu0 `+step.cpu+`\n`)
		if got, err := s.Sample(t.Context(), root); err != nil || got != step.want {
			t.Errorf("%s: %v, %v, want %v", step.why, got, err, step.want)
		}
	}
	if _, err := s.Sample(t.Context(), filepath.Join(t.TempDir(), "none")); err == nil || !strings.Contains(err.Error(), "steal") {
		t.Errorf("%v, want an error", err)
	}
}
