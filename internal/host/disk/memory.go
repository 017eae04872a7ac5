package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"suffrage/probes"
)

// A fleet whose data nobody needs may keep them in memory. Neither way to say so is a setting, because such a fleet may
// share its settings with older versions, which refuse unknown keys.
const (
	// AllowMemoryVariable allows it if it is set in the agent's environment.
	AllowMemoryVariable = "SUFFRAGE_ALLOW_IN_MEMORY"
	// LabMount allows it as the name of a mount. Unlike a variable, that name reaches services and containers.
	LabMount = "suffrage-lab"
)

var (
	memoryTypes  = []string{"tmpfs", "ramfs", "rootfs", "devtmpfs"}
	memoryDevice = regexp.MustCompile(`^/dev/z?ram\d`)
)

// describeMemory names the kind of memory that holds a folder, such as "tmpfs". It returns "" for a disk, for memory
// that is allowed, and if it cannot tell.
func describeMemory(root, dir string) string {
	if os.Getenv(AllowMemoryVariable) != "" {
		return ""
	}
	prefix := ""
	for range 2 { // an overlay cannot write to another overlay
		f, err := probes.ReadFilesystem(root, dir)
		switch {
		case err != nil, f.Device == LabMount:
			return ""
		case slices.Contains(memoryTypes, f.Type):
			return prefix + f.Type
		case memoryDevice.MatchString(f.Device):
			return prefix + f.Device
		case f.Type != "overlay":
			return ""
		}
		upper, found := findMountOption(root, dir, "upperdir") // a container does not see that folder
		if !found || !filepath.IsAbs(upper) {
			return ""
		}
		prefix, dir = "an overlay on ", upper
	}
	return ""
}

// isReadOnly reports whether a folder's filesystem is read-only for all processes, as after a disk error.
func isReadOnly(root, dir string) bool {
	_, is := findMountOption(root, dir, "ro")
	return is
}

// findMountOption looks for an option of a folder's filesystem itself, and not of one of its mounts
// (proc_pid_mountinfo(5), super options).
func findMountOption(root, dir, name string) (value string, found bool) {
	var info unix.Stat_t
	proc, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil || unix.Stat(dir, &info) != nil {
		return "", false
	}
	mounts, _ := proc.GetMounts() // no option is known then
	number := fmt.Sprintf("%d:%d", unix.Major(uint64(info.Dev)), unix.Minor(uint64(info.Dev)))
	f, _ := probes.ReadFilesystem(root, dir) // btrfs has other numbers in the table, so it is known by its device
	for _, m := range mounts {
		isOurs := m.MajorMinorVer == number || f.Type == "btrfs" && m.Source == f.Device
		if value, has := m.SuperOptions[name]; isOurs && has {
			return strings.ReplaceAll(value, `\040`, " "), true
		}
	}
	return "", false
}
