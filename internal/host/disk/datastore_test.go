package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// testHost has a system disk at its root, in mounts that only the test's goroutine sees.
type testHost struct {
	*Datastore
	t    *testing.T
	root string
}

func newTestHost(t *testing.T) testHost {
	t.Setenv(AllowMemoryVariable, "1")
	root, proc := t.TempDir(), t.TempDir()
	runtime.LockOSThread() // the thread ends with the test
	if unix.Unshare(unix.CLONE_NEWNS) != nil || unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") != nil {
		t.Skip("SKIPPED: no mount namespace")
	}
	must(t, os.Mkdir(proc+"/proc", 0o755), os.Symlink("/proc/thread-self", proc+"/proc/self"))
	h := testHost{&Datastore{Root: proc, Dir: root + "/k3s/server/db/etcd", AgentDir: root + "/k3s/suffrage"}, t, root}
	h.mount("system", "", "tmpfs", "")
	t.Cleanup(func() { must(t, unix.Unmount(root, unix.MNT_DETACH)) })
	h.mkdir("k3s/suffrage", "k3s/server")
	return h
}

func (h testHost) mkdir(paths ...string) {
	for _, path := range paths {
		must(h.t, os.MkdirAll(filepath.Join(h.root, path), 0o755))
	}
}

func (h testHost) mount(name, path, kind, options string) {
	h.mkdir(path)
	must(h.t, unix.Mount(name, filepath.Join(h.root, path), kind, 0, options))
}

func (h testHost) remount(path string, flags uintptr) {
	must(h.t, unix.Mount("", filepath.Join(h.root, path), "", unix.MS_REMOUNT|flags, ""))
}

func (h testHost) inspect() Facts {
	f, err := h.Inspect()
	must(h.t, err)
	return f
}

func TestProbesFollowTheDatastore(t *testing.T) {
	const db, etcd = "k3s/server/db", "k3s/server/db/etcd"
	ssd := func(h testHost, path string) { h.mount("ssd", path, "tmpfs", "size=8m") }
	for _, tt := range []struct {
		name                   string
		setUp                  func(testHost)
		probes, device, remark string
	}{
		{"one disk", func(h testHost) { h.mkdir(etcd) }, "k3s/suffrage", "system", ""},
		{"a standby's mount at server", func(h testHost) { ssd(h, "k3s/server") }, "k3s/server/" + probeFolder, "ssd", ""},
		{"a mount at db", func(h testHost) { ssd(h, db); h.mkdir(etcd) }, db + "/" + probeFolder, "ssd", ""},
		{"a mount at etcd", func(h testHost) { ssd(h, etcd) }, etcd + "/" + probeFolder, "ssd", ""},
		{"a link", func(h testHost) { ssd(h, "mnt"); must(h.t, os.Symlink("../../mnt", h.root+"/"+db)) }, "mnt/" + probeFolder, "ssd", ""},
		{"a broken link", func(h testHost) { must(h.t, os.Symlink("../../mnt", h.root+"/"+db)) }, "k3s/suffrage", "system", "does not see"},
		{"a bind mount", func(h testHost) {
			ssd(h, "mnt")
			h.mkdir("mnt/db", db)
			must(h.t, unix.Mount(h.root+"/mnt/db", h.root+"/"+db, "", unix.MS_BIND, ""))
		}, "mnt/db/" + probeFolder, "ssd", ""},
		{"data-dir", func(h testHost) { ssd(h, "mnt"); h.Follow(h.root+"/mnt/etcd", h.root+"/mnt/wal") }, "mnt/" + probeFolder, "ssd", ""},
		{"wal-dir", func(h testHost) { ssd(h, "mnt"); h.Follow(h.Dir, h.root+"/mnt/wal") }, "k3s/suffrage", "system", "(tmpfs on ssd): only etcd's own"},
		{"the owner's agent.dir", func(h testHost) { ssd(h, db); h.KeepAgentDir = true }, "k3s/suffrage", "ssd", "correct agent.dir"},
		{"a sandbox", func(h testHost) { ssd(h, db); h.remount(db, unix.MS_BIND|unix.MS_RDONLY) }, "k3s/suffrage", "ssd", "let the agent write there"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newTestHost(t)
			wal, commit := h.NewWAL(), h.NewCommit()
			run := func() {
				_, errWAL := wal.Run()
				_, errCommit := commit.Run()
				must(t, errWAL, errCommit)
			}
			run()
			tt.setUp(h) // while the agent runs
			run()
			if files, _ := filepath.Glob(filepath.Join(h.root, tt.probes, "*.probe")); len(files) != 2 {
				t.Errorf("%s has the probes' files %v", tt.probes, files)
			}
			f := h.inspect()
			if f.Device != tt.device || (f.Free <= 8<<20) != (tt.device == "ssd") || !strings.Contains(f.Problem, tt.remark) || (f.Problem == "") != (tt.remark == "") {
				t.Errorf("%+v with the problem %q, want %s and %q", f, f.Problem, tt.device, tt.remark)
			}
			must(t, wal.Close(), commit.Close(), h.Close())
			if _, err := os.Stat(filepath.Join(h.root, tt.probes)); (err == nil) != (tt.probes == "k3s/suffrage") {
				t.Errorf("%s after Close: %v", tt.probes, err)
			}
		})
	}
}

func TestFailedDiskIsNotHiddenByAnother(t *testing.T) {
	h := newTestHost(t)
	h.mount("ssd", "k3s/server/db", "tmpfs", "")
	h.remount("k3s/server/db", unix.MS_RDONLY)
	if _, err := h.NewWAL().Run(); !errors.Is(err, unix.EROFS) {
		t.Errorf("a read-only filesystem: %v", err)
	}
}

func TestNoInodesIsNoSpace(t *testing.T) {
	h := newTestHost(t)
	h.mount("ssd", "k3s/server/db", "tmpfs", "nr_inodes=4")
	if f := h.inspect(); f.Free != 0 || !strings.Contains(f.Problem, "inodes") {
		t.Errorf("%d bytes free, and the problem %q", f.Free, f.Problem)
	}
}

// The mount table is made up, so this test needs no root.
func TestDatastoreInMemory(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	var info unix.Stat_t
	must(t, err, os.MkdirAll(root+"/proc/self", 0o755), os.MkdirAll(root+"/etcd/member/wal", 0o755), os.Mkdir(root+"/upper", 0o755), unix.Stat(root, &info))
	d := &Datastore{Root: root, Dir: root + "/etcd", AgentDir: root}
	mount := func(path, filesystem string) string {
		return fmt.Sprintf("2 1 %d:%d / %s rw - %s\n", unix.Major(uint64(info.Dev)), unix.Minor(uint64(info.Dev)), root+path, filesystem)
	}
	overlay := mount("/etcd", "overlay overlay rw,lowerdir=/a,upperdir="+root+"/upper")
	for _, tt := range []struct{ mounts, variable, want string }{
		{"", "", ""},
		{mount("/etcd", "tmpfs tmpfs rw"), "", "/etcd is in memory (tmpfs)"},
		{mount("", "ramfs none rw"), "", "(ramfs)"},
		{mount("/etcd", "ext4 /dev/zram1 rw"), "", "(/dev/zram1)"},
		{mount("/etcd/member/wal", "tmpfs tmpfs rw"), "", "/etcd/member/wal is in memory"},
		{overlay + mount("/upper", "tmpfs tmpfs rw"), "", "(an overlay on tmpfs)"},
		{overlay, "", ""},
		{mount("/etcd", "overlay overlay rw,upperdir="+root+"/upper/unseen") + mount("/upper", "tmpfs tmpfs rw"), "", ""},
		{mount("/etcd", "tmpfs "+LabMount+" rw"), "", ""},
		{mount("/etcd", "tmpfs tmpfs rw"), "1", ""},
	} {
		t.Setenv(AllowMemoryVariable, tt.variable)
		must(t, os.WriteFile(root+"/proc/self/mountinfo", []byte("1 0 0:0 / / rw - ext4 /dev/sda1 rw\n"+tt.mounts), 0o644))
		f, err := d.Inspect()
		if err != nil || f.InMemory != (tt.want != "") || !strings.Contains(f.Problem, tt.want) {
			t.Errorf("%s: in memory %v, %q, %v; want %q", tt.mounts, f.InMemory, f.Problem, err, tt.want)
		}
	}
}
