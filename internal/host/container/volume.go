package container

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"suffrage/internal/base/advice"
)

// backupDir is where the Compose file mounts a folder for backups.
const backupDir = "/backups"

// CheckKept refuses a folder for a backup that is deleted with the container. The folder need not exist.
func CheckKept(dir string) error {
	if !Inside() {
		return nil
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return fmt.Errorf("find the container's volumes: %w", err)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	return checkOnVolume(string(mounts), dir)
}

func checkOnVolume(mounts, dir string) error {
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

// isOnVolume looks for the innermost mount of a folder, in the text of /proc/self/mountinfo.
func isOnVolume(mounts, dir string) (is bool) {
	innermost := ""
	for line := range strings.Lines(mounts) {
		fields := strings.Fields(line)
		if len(fields) < 5 {
			continue
		}
		source, point := fields[3], strings.ReplaceAll(fields[4], `\040`, " ")
		if point != "/" && strings.HasPrefix(dir+"/", point+"/") && len(point) >= len(innermost) {
			ownTmpfs := source == "/" && strings.Contains(line, " - tmpfs ")
			innermost, is = point, !ownTmpfs
		}
	}
	return is
}
