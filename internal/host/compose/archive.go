package compose

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
)

const (
	rancherDir = "/etc/rancher"
	// maxArchive limits all of /etc, in bytes.
	maxArchive = 256 << 20
)

var validHostname = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,253}$`)

// etcArchive is what Setup keeps of a container's /etc.
type etcArchive struct {
	hostname string
	rancher  []entry // a folder comes before its files
}

// entry is a file, a folder or a link.
type entry struct {
	*tar.Header
	path    string // in the container
	content []byte
}

func readEtc(r io.Reader) (*etcArchive, error) {
	etc, archive := &etcArchive{}, tar.NewReader(io.LimitReader(r, maxArchive))
	for {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = etc.add(h, archive)
		}
		if err != nil {
			return nil, fmt.Errorf("read the archive of the container's /etc: %w", err)
		}
	}
	if !validHostname.MatchString(etc.hostname) {
		return nil, errors.New("the input is no archive of the container's /etc")
	}
	return etc, nil
}

func (etc *etcArchive) add(h *tar.Header, r io.Reader) (err error) {
	e := entry{Header: h, path: path.Join("/", h.Name)}
	if e.path != "/etc/hostname" && !isWithin(e.path, rancherDir) {
		return nil
	}
	if h.Size > maxFile {
		return fmt.Errorf("%.80s is larger than %d MiB", e.path, maxFile>>20)
	}
	if e.content, err = io.ReadAll(r); e.path == "/etc/hostname" {
		etc.hostname = strings.TrimSpace(string(e.content))
	} else {
		etc.rancher = append(etc.rancher, e)
	}
	return err
}

// k3sSettings returns what K3s's arguments say, and the files that they choose. Of the variables, which count last,
// it reads those that move K3s's data.
func (etc *etcArchive) k3sSettings(args []string, env variables) (k3sconfig.Settings, error) {
	unit := k3sconfig.Unit{Program: args, Environment: []string{configVariable + "=" + env[configVariable]}, EnvironmentFiles: []string{}}
	dir, err := unit.ConfigDir(distro.K3s.Paths.ConfigDir)
	if err != nil {
		return nil, err
	}
	contents := map[string][]byte{}
	for _, e := range etc.rancher {
		contents[e.path] = e.content
	}
	s, err := k3sconfig.ParseSettings(dir, contents)
	if err != nil {
		return nil, err
	}
	s.Add(args)
	if dir := env[dataDirVariable]; dir != "" && len(s["data-dir"]) == 0 {
		s["data-dir"] = []k3sconfig.Setting{{Value: dir, From: dataDirVariable}}
	}
	return s, nil
}

// saveRancher copies /etc/rancher to a folder. It leaves out what the service mounts there, which stays where it is.
func (etc *etcArchive) saveRancher(dir string, s service) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir) // no link leads out of it
	if err != nil {
		return err
	}
	defer root.Close()
	for _, e := range etc.rancher {
		if s.mountOf(e.path) != nil {
			continue
		}
		if err := e.save(root); err != nil {
			return err
		}
	}
	return durable.SyncChanged(time.Time{}, dir) // the only other copy goes with the container
}

func (e entry) save(root *os.Root) error {
	name, mode := "."+strings.TrimPrefix(e.path, rancherDir), fs.FileMode(e.Mode).Perm()
	if e.Typeflag == tar.TypeDir {
		return root.MkdirAll(name, mode)
	}
	if err := root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // of an interrupted run
		return err
	}
	switch e.Typeflag {
	case tar.TypeReg:
		return root.WriteFile(name, e.content, mode)
	case tar.TypeSymlink:
		return root.Symlink(e.Linkname, name)
	}
	return fmt.Errorf("%.80s is neither a file, a folder nor a symbolic link: remove it in the container", e.path)
}
