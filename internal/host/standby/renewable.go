package standby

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
	"suffrage/internal/base/identity"
)

// Kept is the folder in which the agent keeps the fleet's files, which it renews.
func Kept(data string) string { return filepath.Join(data, fleetFolder) }

// renewableFiles are links from the settings' directory into Kept, because no service can write in the former.
var renewableFiles = []string{"host.crt", "ca.crt", "datastore.crt", identity.EndpointTrustFile}

// planCertificateLinks plans to move the certificates to where the agent can renew them, and to leave links
// behind. Only a fleet with a signed host list has a CA to ask.
func (h Host) planCertificateLinks(uid, gid int) (out []action) {
	if _, err := os.Stat(h.underRoot(filepath.Join(Kept(h.Data), "hosts.signed"))); err != nil {
		return nil
	}
	for _, name := range renewableFiles {
		from, to := filepath.Join(h.Dir, name), filepath.Join(Kept(h.Data), name)
		if info, err := os.Lstat(h.underRoot(from)); err != nil || !info.Mode().IsRegular() {
			continue
		}
		out = append(out, action{change{}, "let the agent renew " + from + ": keep it as " + to, func(context.Context) error {
			content, err := readSmallFile(h.underRoot(from))
			if err == nil {
				err = replaceFile(h.underRoot(to), content, fileState{Mode: 0o644, UID: uid, GID: gid})
			}
			if err != nil {
				return err
			}
			link := h.underRoot(from) + ".new"
			if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return errors.Join(os.Symlink(to, link), os.Rename(link, h.underRoot(from)), durable.Sync(filepath.Dir(link)))
		}})
	}
	return out
}

// planRestoreCertificates plans to replace the links to the certificates by copies, before the data directory is
// moved away.
func (h Host) planRestoreCertificates() (out []action) {
	for _, name := range renewableFiles {
		file, kept := filepath.Join(h.Dir, name), filepath.Join(Kept(h.Data), name)
		if to, err := os.Readlink(h.underRoot(file)); err != nil || to != kept {
			continue
		}
		out = append(out, action{change{}, "keep the certificate as " + file, func(context.Context) error {
			content, err := readKeptFile(h.underRoot(kept))
			if errors.Is(err, fs.ErrNotExist) {
				return os.Remove(h.underRoot(file)) // it leads nowhere
			}
			if err != nil {
				return err
			}
			return replaceFile(h.underRoot(file), content, fileState{Mode: 0o644, UID: os.Geteuid(), GID: os.Getegid()})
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
		defer f.Close()
		if content, err = io.ReadAll(io.LimitReader(f, maxFileSize+1)); err == nil && len(content) > maxFileSize {
			err = fmt.Errorf("%s is larger than %d KiB", path, maxFileSize>>10)
		}
		return err
	})
	return content, err
}
