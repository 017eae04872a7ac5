package container

import (
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/procfs"
)

func TestBackupsNeedAVolume(t *testing.T) {
	without := []*procfs.MountInfo{
		{Root: "/", MountPoint: "/", FSType: "overlay"},
		{Root: "/", MountPoint: "/dev", FSType: "tmpfs"},
		{Root: "/var/lib/docker/volumes/data/_data", MountPoint: "/var/lib/suffrage", FSType: "ext4"},
		{Root: "/", MountPoint: "/var/lib/suffrage/tmp", FSType: "tmpfs"},
		{Root: "/", MountPoint: `/mnt/usb\040disk`, FSType: "ext4"},
	}
	with := append(slices.Clone(without), &procfs.MountInfo{Root: "/home/a/k3s/suffrage/backups", MountPoint: "/backups", FSType: "ext4"})
	for dir, kept := range map[string]bool{
		"/backups": true, "/var/lib/suffrage/snapshots": true, "/mnt/usb disk": true,
		"/": false, "/tmp": false, "/backups2": false, "/dev/shm": false, "/var/lib/suffrage/tmp": false,
	} {
		if err := checkOnVolume(with, dir); (err == nil) != kept || err != nil && !strings.Contains(err.Error(), "Save it in /backups") {
			t.Errorf("%s: %v", dir, err)
		}
	}
	if err := checkOnVolume(without, backupDir); err == nil || !strings.Contains(err.Error(), "Save it in "+Data) {
		t.Errorf("without a volume for backups: %v", err)
	}
}
