package container

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// nestCgroups lets the kubelet make cgroups below the container's own. In version 2 a cgroup can pass its
// controllers on only while it has no processes, so they move to the child "init". K3s does the same, but
// only as process 1 (EvacuateCgroup2 in pkg/cli/cmds).
func nestCgroups(root string) error {
	top := filepath.Join(root, "sys/fs/cgroup")
	if !exists(top, "cgroup.type") {
		return nil // version 1, or the machine's own root cgroup
	}
	if err := os.Mkdir(filepath.Join(top, "init"), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	processes, err := os.ReadFile(filepath.Join(top, "cgroup.procs"))
	if err != nil {
		return err
	}
	for pid := range strings.FieldsSeq(string(processes)) {
		if err := os.WriteFile(filepath.Join(top, "init/cgroup.procs"), []byte(pid), 0o644); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
	}
	controllers, err := os.ReadFile(filepath.Join(top, "cgroup.controllers"))
	for name := range strings.FieldsSeq(string(controllers)) {
		err = errors.Join(err, os.WriteFile(filepath.Join(top, "cgroup.subtree_control"), []byte("+"+name), 0o644))
	}
	return err
}
