package pressure

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTheOtherWriterIsNamed(t *testing.T) {
	const (
		uid     = "0b1c2d3e-4f50-6172-8394-a5b6c7d8e9f0"
		own     = "system.slice/k3s.service"
		backup  = "system.slice/backup.service"
		slice   = "kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod0b1c2d3e_4f50_6172_8394_a5b6c7d8e9f0.slice"
		pod     = "kubepods/besteffort/pod" + uid
		unnamed = "kubepods.slice/kubepods-pod11111111_4f50_6172_8394_a5b6c7d8e9f0.slice"
	)

	// Each format gets a group, and its bytes on the datastore's disk. Another disk comes first.
	versions := []string{
		`sys/fs/cgroup/%s/io.stat "8:16 rbytes=1 wbytes=9%[2]d0 rios=1\n8:0 rbytes=7 wbytes=%[2]d rios=1 wios=2\n"`,
		`sys/fs/cgroup/%s/io.stat "7:7 8:16 rbytes=1 wbytes=9%[2]d0\n7:1 7:0 8:0 rbytes=7 wbytes=%[2]d rios=1\n"`,
		`sys/fs/cgroup/blkio/%s/blkio.throttle.io_service_bytes_recursive "8:16 Write 9%[2]d0\n8:0 Read 7\n8:0 Write %[2]d\nTotal 9\n"`,
	}

	type counts map[string]int
	for _, c := range []struct {
		why          string
		older, newer counts
		want         string
	}{
		{"a pod", counts{own: 50, slice: 100, backup: 9000}, counts{own: 70, slice: 4200, slice + "/cri-containerd-1.scope": 4200, backup: 9100},
			"The pod longhorn-system/longhorn-manager-x7 410, own 2"},
		{"with the other driver", counts{own: 0}, counts{own: 0, pod: 500}, "The pod longhorn-system/longhorn-manager-x7 50, own 0"},
		{"a pod without logs", counts{own: 0}, counts{unnamed: 500}, "The pod with the UID 11111111-4f50-6172-8394-a5b6c7d8e9f0 50"},
		{"a unit that has begun since", counts{own: 900}, counts{own: 10, backup: 800}, "The unit backup.service 80, own 0"},
		{"only K3s writes", counts{own: 0, backup: 5}, counts{own: 900, backup: 5}, ""},
		{"no counters", nil, nil, ""},
	} {
		for _, format := range versions {
			read := func(groups counts, second int64) Writers {
				files := []string{`sys/devices/sda/dev "8:0\n"`, `sys/devices/sda/sda2/partition "2\n"`, `sys/dev/block/8:0 ""`,
					`var/log/pods/longhorn-system_longhorn-manager-x7_` + uid + `/manager/0.log ""`}
				for group, bytes := range groups {
					files = append(files, fmt.Sprintf(format, group, bytes))
				}

				root := plant(t, strings.Join(files, "\n"))
				if err := os.Symlink("../../devices/sda/sda2", filepath.Join(root, "sys/dev/block/8:2")); err != nil {
					t.Fatal(err)
				}
				return ReadWriters(root, Disk{"8:2", "sda2"}, time.Unix(second, 0))
			}

			var got string
			if w := read(c.newer, 10).Since(read(c.older, 0), "k3s.service"); w != nil {
				got = fmt.Sprint(w.Name, " ", w.Rate)
				if w.OwnRate != nil {
					got += fmt.Sprint(", own ", *w.OwnRate)
				}
			}
			if got != c.want {
				t.Errorf("%s, in %.20s: got %q, want %q", c.why, format, got, c.want)
			}
		}
	}
}
