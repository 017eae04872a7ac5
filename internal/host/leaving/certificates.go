package leaving

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"suffrage/internal/base/durable"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/standby"
)

// planRestoreCertificates plans to replace the links to the certificates by copies, before the data directory is
// moved away.
func (h Host) planRestoreCertificates() (out []manifest.Action) {
	for _, name := range standby.RenewableFiles {
		file, kept := filepath.Join(h.Dir, name), filepath.Join(standby.Kept(h.Data), name)
		if to, err := os.Readlink(h.underRoot(file)); err != nil || to != kept {
			continue
		}
		out = append(out, manifest.Action{Description: "keep the certificate as " + file, Apply: func(context.Context) error {
			content, err := readKeptFile(h.underRoot(kept))
			if errors.Is(err, fs.ErrNotExist) {
				return os.Remove(h.underRoot(file)) // it leads nowhere
			}
			if err != nil {
				return err
			}
			return manifest.ReplaceFile(h.underRoot(file), content, manifest.FileState{Mode: 0o644, UID: os.Geteuid(), GID: os.Getegid()})
		}})
	}
	return out
}

// readKeptFile reads a file in the folder that the agent renews. It follows no link out of that folder, which
// could lead to one of root's secrets.
func readKeptFile(path string) (content []byte, err error) {
	err = durable.InDir(path, func(dir *os.Root, name string) error {
		f, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			return err
		}
		defer f.Close() //nolint:errcheck // it is open only for reading
		if content, err = io.ReadAll(io.LimitReader(f, manifest.MaxFileSize+1)); err == nil && len(content) > manifest.MaxFileSize {
			err = fmt.Errorf("%s is larger than %d KiB", path, manifest.MaxFileSize>>10)
		}
		return err
	})
	return content, err
}
