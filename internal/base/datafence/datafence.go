// Package datafence keeps K3s's server from starting, also without its unit.
//
// A fence in a unit or an entry script lasts only until a playbook rewrites those. This one is a plain file in place of
// the folder "member" in etcd's directory. K3s then exits before it chooses a datastore, also with --cluster-init
// (IsInitialized in pkg/etcd). All functions take etcd's directory, and can be repeated after a crash.
package datafence

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
)

// RenderText returns the fence's text. files are the fence, and perhaps the marker of K3s's role. server and agent are
// K3s's units. Either is empty if the host does not keep it.
func RenderText(server, agent string, files ...string) string {
	const explanation = `This host has lost its vote, so Suffrage has put this file in place of etcd's folder.
It keeps K3s's server from starting, which would join again or found a second cluster.
K3s then says "invalid state for wal directory". K3s's agent is not affected.

Suffrage removes this file when the host gets a vote. To run a server here without
Suffrage, first let the host leave its fleet (docs/2-install/uninstall.md). In K3s's
settings, set server: to a present server, set its token, and take cluster-init out.
Then run these commands. A host cannot run both of K3s's roles.

`
	steps := advice.Textf("  %s\n", advice.Sudo("rm -f %s", files))
	if agent != "" {
		steps = advice.Textf("  %s\n%s", advice.Sudo("systemctl disable --now %s", agent), steps)
	}
	if server == "" {
		return explanation + steps.Plain() + "\nThis host has no unit for K3s's server. So then run K3s's installer for a server.\n"
	}
	return explanation + advice.Textf("%s  %s\n", steps, advice.Sudo("systemctl enable --now %s", server)).Plain()
}

// text has K3s's usual units and paths. A leave rewords it for the host.
var text = RenderText("k3s", "k3s-agent", "/var/lib/rancher/k3s/server/db/etcd/member", "/var/lib/rancher/k3s/suffrage-role")

// Reword replaces the text of a fence that is set. It writes in place, so it never puts a lifted fence back.
func Reword(dir, text string) error {
	f, err := os.OpenFile(Path(dir), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Sync(), f.Close())
}

// K3sFiles are K3s's own files in etcd's directory. They belong to one member.
var K3sFiles = []string{"tombstone", "name", "config"}

// Path returns the fence's path.
func Path(dir string) string { return filepath.Join(dir, "member") }

// IsSet reports whether the fence is there. Its content does not matter.
func IsSet(dir string) bool {
	info, err := os.Lstat(Path(dir))
	return err == nil && info.Mode().IsRegular()
}

// Set puts the fence up. It fails if there is a datastore.
func Set(dir string) error {
	if !IsSet(dir) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		_ = unix.Rmdir(Path(dir)) // an empty folder is no datastore
		if err := os.WriteFile(Path(dir), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return durable.SyncExisting(Path(dir), dir, filepath.Dir(dir), filepath.Dir(filepath.Dir(dir)))
}

// Lift removes the fence, with the files that a refused start has left. It never touches a datastore.
func Lift(dir string) error {
	if IsSet(dir) {
		for _, name := range append(K3sFiles, "member") {
			if err := unix.Unlink(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return &fs.PathError{Op: "remove", Path: filepath.Join(dir, name), Err: err}
			}
		}
		_ = unix.Rmdir(dir) // it may be a mount point, or have old datastores
	}
	return durable.SyncExisting(dir, filepath.Dir(dir))
}

// Replacer puts the fence in place of a datastore.
type Replacer struct {
	// Before is called before each step. Tests crash there.
	Before func(step string)
	// exchange stands in for the system call in tests.
	exchange func(a, b string) error
}

// asidePrefix begins the name of a datastore that was replaced.
const asidePrefix = "removed-"

// Replace moves the datastore to DIR.MARK, or to DIR/MARK if that is a mount point or a link. The mark has to begin with
// "removed-". K3s finds the datastore or the fence at every moment, unless the filesystem cannot exchange two names.
func (r Replacer) Replace(dir, mark string) error {
	aside := filepath.Join(dir, mark)
	if entries, _ := os.ReadDir(Path(dir)); len(entries) > 0 { // Set reports a folder that cannot be read
		r.Before("prepare")
		if err := Set(aside); err != nil {
			return err
		}
		r.Before("exchange")
		if err := r.exchangeOrMove(Path(dir), Path(aside)); err != nil {
			return err
		}
	}
	r.Before("set")
	if err := cmp.Or(Set(dir), durable.SyncExisting(aside)); err != nil {
		return err
	}
	return r.moveOut(dir)
}

func (r Replacer) exchangeOrMove(member, fence string) error {
	if r.exchange == nil {
		r.exchange = func(a, b string) error {
			return unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE)
		}
	}
	switch err := r.exchange(member, fence); {
	case errors.Is(err, unix.EINVAL), errors.Is(err, unix.ENOSYS), errors.Is(err, unix.EOPNOTSUPP):
		return cmp.Or(os.Remove(fence), durable.MoveAside(member, fence))
	case err != nil:
		return &os.LinkError{Op: "exchange", Old: member, New: fence, Err: err}
	}
	return nil
}

// moveOut gives the newest old datastore K3s's files, and moves all old ones out of etcd's directory if it can. K3s
// would rename that directory after a later removal, and delete it some day.
func (r Replacer) moveOut(dir string) error {
	info, infoErr := os.Lstat(dir)
	entries, err := os.ReadDir(dir)
	if err := cmp.Or(infoErr, err); err != nil {
		return err
	}
	for _, e := range slices.Backward(entries) {
		aside := filepath.Join(dir, e.Name())
		if !e.IsDir() || !strings.HasPrefix(e.Name(), asidePrefix) {
			continue
		}
		if IsSet(aside) { // an earlier call crashed before its exchange
			err = Lift(aside)
		} else {
			r.Before("move")
			err = durable.Mover{Entries: K3sFiles, BeforeEntry: r.Before}.MoveAside(dir, aside)
		}
		if err == nil && info.IsDir() {
			err = durable.MoveAside(aside, dir+"."+e.Name())
		}
		if err != nil && !errors.Is(err, unix.EXDEV) && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}
