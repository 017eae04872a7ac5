package standby

import (
	"errors"
	"fmt"
	"path/filepath"

	"suffrage/internal/host/manifest"

	"golang.org/x/sys/unix"
)

// CheckWritable refuses a host on which Prepare would have to write to a read-only filesystem. more
// are files that the caller will write. It changes nothing.
func (h Host) CheckWritable(more ...string) error {
	files, _ := h.planFiles(h.shippedFiles()) // Prepare reports files that it cannot read
	if twin := h.findTwinPair().Twin; twin != "" && h.ReadTwin(twin) == "" {
		more = append(more, twinPath(twin))
	}
	for _, path := range append(more, h.Data, manifest.Dir) {
		files = append(files, manifest.Action{Change: manifest.Change{Kind: manifest.WroteFile, Path: path}})
	}
	return h.checkWritable(append(files, h.planK3sDirs()...))
}

// checkWritable names the first file or directory of these actions that is on a read-only filesystem.
func (h Host) checkWritable(todo []manifest.Action) error {
	for _, a := range todo {
		if a.Kind != manifest.WroteFile && a.Kind != manifest.MadeDirectory {
			continue
		}
		if dir := h.findReadOnlyParent(a.Path); dir != "" {
			return fmt.Errorf("nothing was changed: %s on %s is on a read-only filesystem, and Suffrage has to write %s\n  → make it writable for good, then run the same command again",
				dir, h.Entry.Name, a.Path)
		}
	}
	return nil
}

// findReadOnlyParent returns the nearest existing part of a path if its filesystem is read-only, or "".
func (h Host) findReadOnlyParent(path string) string {
	for {
		var fs unix.Statfs_t
		err := unix.Statfs(h.underRoot(path), &fs)
		switch {
		case err == nil && fs.Flags&unix.ST_RDONLY != 0:
			return path
		case !errors.Is(err, unix.ENOENT), path == filepath.Dir(path):
			return ""
		}
		path = filepath.Dir(path)
	}
}
