// Package disk finds the filesystem on which etcd's datastore is or would be, and runs the disk probes there.
//
// Owners mount or link a disk at any level of the datastore's path, and may do so while the agent runs. So nothing
// is decided once: each run looks again. Any call can hang with its disk.
package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"suffrage/probes"
)

// probeFolder has the probes' files if the agent's directory is on another filesystem than the datastore.
const probeFolder = "suffrage-probes"

// Datastore is the place of etcd's files on this host. They need not exist.
type Datastore struct {
	// Root is the directory above procfs.
	Root string
	// Dir is etcd's data directory. If it is empty, AgentDir stands for it.
	Dir string
	// AgentDir is where the probes write if that is on the datastore's filesystem.
	AgentDir string
	// KeepAgentDir means that the owner has chosen AgentDir, so the probes always write there.
	KeepAgentDir bool

	moved atomic.Pointer[etcdDirs]
	mu    sync.Mutex
	made  map[string]bool // the probe folders that Close removes
}

// etcdDirs are etcd's data directory, and the directory of its log.
type etcdDirs struct{ data, wal string }

// Follow takes the directories that etcd's own settings name.
func (d *Datastore) Follow(dataDir, walDir string) { d.moved.Store(&etcdDirs{dataDir, walDir}) }

func (d *Datastore) dirs() etcdDirs {
	if moved := d.moved.Load(); moved != nil {
		return *moved
	}
	data := filepath.Clean(cmp.Or(d.Dir, d.AgentDir))
	return etcdDirs{data, filepath.Join(data, "member", "wal")}
}

// nearestDir returns the longest part of a path that this process can see. What is created at the path will be on
// that filesystem.
func nearestDir(path string) string {
	for path != filepath.Dir(path) {
		_, err := os.Stat(path + "/") // a former K3s server has a file in place of the folder member
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.ENOTDIR) {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}

// isSameDevice reports whether two paths exist on one filesystem.
func isSameDevice(a, b string) bool {
	var infoA, infoB unix.Stat_t
	return unix.Stat(a, &infoA) == nil && unix.Stat(b, &infoB) == nil && infoA.Dev == infoB.Dev
}

// chooseProbeDir returns the folder in which the probes should write. It prefers the folder above the datastore,
// because a datastore is moved aside as a whole.
func (d *Datastore) chooseProbeDir() string {
	data := d.dirs().data
	dir := nearestDir(data)
	if d.KeepAgentDir || isSameDevice(dir, nearestDir(d.AgentDir)) {
		return d.AgentDir
	}
	if parent := filepath.Dir(data); dir == data && isSameDevice(data, parent) {
		dir = parent
	}
	return filepath.Join(dir, probeFolder)
}

// prepareProbeDir returns the folder in which the probes write now. If this process may not write on the datastore's
// filesystem, that is AgentDir, and denied says why. An error means that the filesystem fails.
func (d *Datastore) prepareProbeDir() (dir string, denied, err error) {
	if dir = d.chooseProbeDir(); dir == d.AgentDir {
		return dir, nil, nil
	}
	if err = unix.Mkdir(dir, 0o700); err == nil || errors.Is(err, fs.ErrExist) {
		err = unix.Access(dir, unix.W_OK)
	}
	switch {
	case err == nil:
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.made == nil {
			d.made = map[string]bool{}
		}
		d.made[dir] = true
		return dir, nil, nil
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS) && !isReadOnly(d.Root, filepath.Dir(dir)): // the unit's sandbox
		return d.AgentDir, fmt.Errorf("cannot write in %s (%w)", filepath.Dir(dir), err), nil
	}
	return dir, nil, fmt.Errorf("cannot write in %s: %w: check that disk's free space, and the kernel's log", filepath.Dir(dir), err)
}

// IsSandboxed reports whether a folder is read-only for this process alone, while its filesystem is writable.
func IsSandboxed(dir string) bool {
	return errors.Is(unix.Access(dir, unix.W_OK), syscall.EROFS) && !isReadOnly("/", dir)
}

// Close removes the probe folders outside AgentDir. Close the probes first.
func (d *Datastore) Close() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for dir := range d.made {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// Facts describe the datastore's filesystem.
type Facts struct {
	probes.Filesystem
	// InMemory means that a power cut erases the database or its log.
	InMemory bool
	// Problem is the worst thing that the owner should know about it, with the next step. It may be empty.
	Problem string
}

// fewInodes is how many files etcd may need at once, for its next log file and a snapshot.
const fewInodes = 16

// Inspect describes the filesystem of the database.
func (d *Datastore) Inspect() (f Facts, err error) {
	dirs := d.dirs()
	database, log := nearestDir(filepath.Join(dirs.data, "member", "snap")), nearestDir(dirs.wal)
	if d.Dir == "" {
		database = d.AgentDir // it has to exist
	}
	if f.Filesystem, err = probes.ReadFilesystem(d.Root, database); err != nil {
		return f, err
	}
	var space unix.Statfs_t
	if unix.Statfs(database, &space) == nil && space.Files > 0 && space.Ffree < fewInodes {
		f.Free, f.Problem = 0, fmt.Sprintf("the filesystem of %s has run out of inodes, so etcd cannot create files: delete some there", database)
	}
	for _, dir := range []string{nearestDir(dirs.data), database, log} {
		if kind := describeMemory(d.Root, dir); kind != "" {
			f.InMemory, f.Problem = true, fmt.Sprintf("%s is in memory (%s), so a power cut erases etcd's data: put it on a disk", dir, kind)
			return f, nil
		}
	}
	f.Problem = cmp.Or(f.Problem, describeBrokenLink(dirs.data), d.describeUnmeasured(database), d.describeUnmeasured(log))
	return f, nil
}

// describeBrokenLink names a link in a path that leads nowhere for this process, or returns "". Its disk may not be
// mounted, or the unit's sandbox may hide it.
func describeBrokenLink(path string) string {
	for seen := nearestDir(path); path != seen; path = filepath.Dir(path) {
		if target, err := os.Readlink(path); err == nil {
			return fmt.Sprintf("the probes measure another disk, because %s is a link to %s, which the agent does not see: mount it outside the home folders", path, target)
		}
	}
	return ""
}

// describeUnmeasured says that the probes measure another filesystem than that of a folder of etcd, or returns "".
func (d *Datastore) describeUnmeasured(dir string) string {
	probed, denied, err := d.prepareProbeDir()
	if err != nil || isSameDevice(dir, nearestDir(probed)) { // the probes report the error
		return ""
	}
	used, errUsed := probes.ReadFilesystem(d.Root, dir)
	measured, errMeasured := probes.ReadFilesystem(d.Root, probed)
	if errUsed != nil || errMeasured != nil || used.String() == measured.String() { // such as two subvolumes of btrfs
		return ""
	}
	next := "only etcd's own histograms measure that one"
	if denied != nil {
		next = "let the agent write there; it " + denied.Error()
	} else if d.KeepAgentDir {
		next = "correct agent.dir"
	}
	return fmt.Sprintf("the probes measure another disk (%s) than that of %s (%s): %s", measured, dir, used, next)
}
