package container

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/prometheus/procfs"

	"suffrage/internal/base/advice"
)

// backupDir is where the Compose file mounts a folder for backups.
const backupDir = "/backups"

// CheckKept refuses a folder for a backup that is deleted with the container. The folder need not exist.
func CheckKept(dir string) error {
	if !Inside() {
		return nil
	}
	mounts, err := procfs.GetMounts()
	if err != nil {
		return fmt.Errorf("find the container's volumes: %w", err)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return checkOnVolume(mounts, dir)
}

func checkOnVolume(mounts []*procfs.MountInfo, dir string) error {
	if isOnVolume(mounts, dir) {
		return nil
	}
	kept := backupDir
	if !isOnVolume(mounts, kept) {
		kept = Data
	}
	return advice.Errorf("nothing was saved: %s is on no volume, so the next upgrade would delete the backup\n"+
		"  → Save it in %s. Then copy it to this host:\n    %s", dir, kept, advice.Run("docker compose cp suffrage:%s/FILE FILE", kept))
}

// isOnVolume looks at the innermost mount of a folder.
func isOnVolume(mounts []*procfs.MountInfo, dir string) (is bool) {
	innermost := ""
	for _, m := range mounts {
		point := strings.ReplaceAll(m.MountPoint, `\040`, " ")
		if point != "/" && strings.HasPrefix(dir+"/", point+"/") && len(point) >= len(innermost) {
			ownTmpfs := m.Root == "/" && m.FSType == "tmpfs"
			innermost, is = point, !ownTmpfs
		}
	}
	return is
}
