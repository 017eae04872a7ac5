package machine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
)

// ReadNoFollow reads a small file. It refuses a link, because the services' user may own the directory.
func ReadNoFollow(path string) ([]byte, fs.FileInfo, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, syscall.ELOOP) {
		return nil, nil, fmt.Errorf("%s is a link: name the file itself with --config", path)
	}
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	data, err := io.ReadAll(io.LimitReader(f, config.MaxSize+1))
	return data, info, err
}

// LockDirectory keeps a second command from changing a directory. The kernel ends the lock with the process.
func LockDirectory(dir string) (unlock func(), err error) {
	unlock, err = durable.TryLock(dir)
	if errors.Is(err, durable.ErrLocked) {
		return nil, fmt.Errorf("nothing was changed: another command is changing the files in %s: wait for its end", dir)
	}
	if err != nil {
		return nil, config.Invalid(advice.Errorf("this host has no settings: %w: run %s, or join", err, advice.Sudo("suffrage init")))
	}
	return unlock, nil
}

// ReadJSON decodes a file. It leaves the value as it is if the file does not exist.
func ReadJSON(path string, into any) error {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// WriteJSON replaces a file atomically. Only its owner can read it.
func WriteJSON(path string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, data, 0o600)
}

// Changes after unsyncedSince may be only in memory. It is a minute before this process began, to cover an interrupted
// run of the same command. The kernel has written older changes by itself.
var unsyncedSince = time.Now().Add(-time.Minute)

// Sync returns when all that a root command has changed at and below these paths is on the disk. Call it before the command
// reports success. A command syncs the files that it writes, but not every owner or removal, nor what K3s writes for it.
func Sync(paths ...string) error {
	if err := durable.SyncChanged(unsyncedSince, paths...); err != nil {
		return advice.Errorf("this host is changed, but a power cut could undo that: %w\n  → To see what is wrong with the disk: %s",
			err, advice.Sudo("journalctl -k"))
	}
	return nil
}

func ownerOf(info os.FileInfo) (uid, gid int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}

// CopyOwner gives a file the user and the group of another one.
func CopyOwner(file, as string) error {
	info, err := os.Stat(as)
	if err != nil {
		return err
	}
	uid, gid := ownerOf(info)
	return errors.Join(os.Lchown(file, uid, gid), durable.Sync(file))
}

// ChownTree changes the owner of a directory and of all below it. It follows no link out of dir.
func ChownTree(dir string, uid, gid int) error {
	root, err := os.OpenRoot(filepath.Clean(dir))
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(path, uid, gid)
	})
}

// CheckLinks refuses a link by which the services' user could make root give it another directory.
func CheckLinks(s settings.Settings) error {
	for _, path := range []string{s.Member.DataDir, standby.Kept(s.Data)} {
		if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSymlink != 0 && info.Sys().(*syscall.Stat_t).Uid != 0 {
			return advice.Errorf("%s is a link that root did not make: if it is right, run: %s", path, advice.Sudo("chown -h root %s", path))
		}
	}
	return nil
}
