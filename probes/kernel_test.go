package probes_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/probes"
)

func TestKernelUpdates(t *testing.T) {
	const old, next, last = "6.1.0-9-amd64", "6.1.0-10-amd64", "6.1.0-11-amd64"
	// before and after are the files at the boot, and those that came later. A name without a slash is a kernel.
	cases := []struct{ why, running, before, after, want string }{
		{"no update", next, old + " " + next, "", ""},
		{"Debian", old, old, next + " " + last, last},
		{"Debian replaces a kernel", old, old, old, old},
		{"Debian 13", "6.12.43+deb13-amd64", "6.12.43+deb13-amd64", "6.12.43+deb13+1-amd64", "6.12.43+deb13+1-amd64"},
		{"the next Debian", old, old, "6.12.48+deb13-amd64", "6.12.48+deb13-amd64"},
		{"RHEL", "5.14.0-503.el9.x86_64", "5.14.0-503.el9.x86_64 0-rescue-9f3c", "5.14.0-503.2.1.el9_5.x86_64", "5.14.0-503.2.1.el9_5.x86_64"},
		{"RHEL's debug kernel", "5.14.0-503.el9.x86_64", "5.14.0-503.el9.x86_64", "5.14.0-570.el9.x86_64+debug", ""},
		{"a Raspberry Pi 5", "6.6.51+rpt-rpi-2712", "6.6.51+rpt-rpi-2712 6.6.51+rpt-rpi-v8", "6.6.62+rpt-rpi-2712 6.6.62+rpt-rpi-v8", "6.6.62+rpt-rpi-2712"},
		{"an older Raspberry Pi OS", "6.1.0-rpi7-rpi-v8", "6.1.0-rpi7-rpi-v8", "6.1.0-rpi8-rpi-v8", "6.1.0-rpi8-rpi-v8"},
		{"kernels of other boards", "6.6.51+rpt-rpi-v7", "6.6.51+rpt-rpi-v7", "6.6.62+rpt-rpi-v7l 6.6.62+rpt-rpi-v8", ""},
		{"another flavour, and dpkg's temporary file", old, old, "6.1.0-10-rt-amd64 " + next + ".dpkg-new", ""},
		{"an older kernel", next, next, old, ""},
		{"a pinned kernel", old, old + " " + next, "", ""},
		{"a pinned kernel and an update", old, old + " " + next, last, ""},
		{"the initrd is missing", old, old + " boot/initrd.img-" + old, next, ""},
		{"the initrd is there", old, old + " boot/initramfs-" + old + ".img", next + " boot/initramfs-" + next + ".img", next},
		{"a container", old, old + " run/systemd/container", next, ""},
		{"the hypervisor's kernel", "6.1.0-8-amd64", old, next, ""},
		{"a system that is unpacked at each boot", old, "", old + " " + next, ""},
		{"no /boot", old, "", "", ""},
	}
	roots := make([]string, len(cases))
	install := func(root, files string) {
		for file := range strings.FieldsSeq(files) {
			if !strings.Contains(file, "/") {
				file = "boot/vmlinuz-" + file
			}
			put(t, root, file+".new = x") // as a package manager does
			if err := os.Rename(filepath.Join(root, file+".new"), filepath.Join(root, file)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i, c := range cases {
		roots[i] = t.TempDir()
		put(t, roots[i], "proc/sys/kernel/osrelease = "+c.running+`\n`)
		install(roots[i], c.before)
	}
	// A test cannot set when a file was created. The boot time has whole seconds, and the times of files lag a little.
	booted := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(booted) + 50*time.Millisecond)
	needed := func(root string, booted time.Time) string {
		put(t, root, fmt.Sprintf(`proc/stat = cpu 1\nbtime %d\nprocesses 1\n`, booted.Unix()))
		return probes.ReadReboots(root).Needed
	}
	for i, c := range cases {
		install(roots[i], c.after)
		if c.want != "" {
			c.want = "kernel " + c.want
		}
		if got := needed(roots[i], booted); got != c.want {
			t.Errorf("%s: %q, want %q", c.why, got, c.want)
		}
		if got := needed(roots[i], time.Now().Add(time.Second)); got != "" {
			t.Errorf("%s: %q after a reboot into the same kernel", c.why, got)
		}
	}
}
