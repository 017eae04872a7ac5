package container

import (
	"strings"
	"testing"
)

func TestBackupsNeedAVolume(t *testing.T) {
	const without = `1 0 0:50 / / rw - overlay overlay rw
2 1 0:51 / /dev rw - tmpfs tmpfs rw
3 1 8:1 /var/lib/docker/volumes/data/_data /var/lib/suffrage rw - ext4 /dev/sda1 rw
4 3 0:52 / /var/lib/suffrage/tmp rw - tmpfs tmpfs rw
5 1 8:17 / /mnt/usb\040disk rw - ext4 /dev/sdb1 rw
`
	const with = without + "6 1 8:1 /home/a/k3s/suffrage/backups /backups rw - ext4 /dev/sda1 rw\n"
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
