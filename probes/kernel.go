package probes

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// pendingKernel is the release of a kernel that the next boot would bring, or "". RHEL writes no
// file about that, and neither does Debian without unattended-upgrades.
//
// A wrong answer could reboot a host in every maintenance window. So only a kernel that was
// installed after this boot counts, and a reboot always ends the need. It reads /boot, because
// ProtectKernelModules= hides /usr/lib/modules from the agent.
func pendingKernel(root string) string {
	if _, err := os.Stat(filepath.Join(root, "run/systemd/container")); err == nil {
		return "" // the kernel is the container's host's
	}
	release, _ := os.ReadFile(filepath.Join(root, "proc/sys/kernel/osrelease"))
	boot := bootDir{filepath.Join(root, "boot"), bootTime(root)}
	running, all := parseKernel(strings.TrimSpace(string(release))), boot.kernels()
	if boot.booted.IsZero() || !slices.ContainsFunc(all, func(k kernel) bool { return k.release == running.release }) {
		return "" // the kernel comes from elsewhere, such as a hypervisor or the network
	}
	if boot.isNew(".") && boot.isNew(running.file()) {
		return "" // the system is unpacked at each boot
	}
	newest := running
	for _, k := range all {
		if k.flavour != running.flavour || k.compare(running) <= 0 {
			continue
		}
		if !boot.isNew(k.file()) {
			return "" // the boot loader had the choice, so the running kernel is pinned
		}
		if k.compare(newest) > 0 {
			newest = k
		}
	}
	// Debian may replace a kernel under the same name. Without its initrd a kernel is not fully installed.
	if !boot.isNew(newest.file()) || boot.hasInitrd(running) && !boot.hasInitrd(newest) {
		return ""
	}
	return newest.release
}

// bootTime is zero if it is unknown. It is read each time: a host without a battery learns the time after its boot.
func bootTime(root string) time.Time {
	proc, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil {
		return time.Time{}
	}
	stat, err := proc.Stat()
	if err != nil || stat.BootTime == 0 {
		return time.Time{}
	}
	return time.Unix(int64(stat.BootTime), 0)
}

// bootDir is /boot, on a host that booted at some time.
type bootDir struct {
	path   string
	booted time.Time
}

func (b bootDir) kernels() (all []kernel) {
	files, _ := os.ReadDir(b.path) // some hosts let only root read it
	for _, f := range files {
		if release, is := strings.CutPrefix(f.Name(), "vmlinuz-"); is {
			all = append(all, parseKernel(release))
		}
	}
	return all
}

// isNew reports whether a file was created since the boot. Its modification time may be that of
// the package's build. A time in the future comes from a wrong clock.
func (b bootDir) isNew(name string) bool {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, filepath.Join(b.path, name), 0, unix.STATX_BTIME|unix.STATX_CTIME, &s) != nil {
		return false
	}
	at := s.Ctime
	if s.Mask&unix.STATX_BTIME != 0 {
		at = s.Btime
	}
	created := time.Unix(at.Sec, int64(at.Nsec))
	return created.After(b.booted) && !created.After(time.Now())
}

// hasInitrd knows the names of Debian, RHEL and SUSE.
func (b bootDir) hasInitrd(k kernel) bool {
	return slices.ContainsFunc([]string{"initrd.img-" + k.release, "initramfs-" + k.release + ".img", "initrd-" + k.release}, func(name string) bool {
		_, err := os.Stat(filepath.Join(b.path, name))
		return err == nil
	})
}

// kernel is a release, such as 6.1.0-28-cloud-amd64 or 5.14.0-427.13.1.el9_4.x86_64+debug.
type kernel struct {
	release string
	// flavour tells apart kernels that do not replace each other. A Raspberry Pi has one for each board.
	flavour string
	// version has the numbers before the first letter, and vendor those after it.
	version, vendor []int
}

var (
	// kernelRelease matches the version, the distribution's revision in it, and the flavour.
	kernelRelease = regexp.MustCompile(`^([^-]*(?:-rpi\d+|-(\d[^-]*))?)(.*)$`)
	digits        = regexp.MustCompile(`\d+`)
	letters       = regexp.MustCompile(`[a-zA-Z]+`)
)

func parseKernel(release string) kernel {
	m := kernelRelease.FindStringSubmatch(release)
	if m == nil {
		return kernel{release: release}
	}
	version, vendor := m[1], ""
	if at := letters.FindStringIndex(version); at != nil {
		version, vendor = version[:at[0]], version[at[0]:]
	}
	// RHEL has the flavour in the revision.
	return kernel{release, strings.Join(letters.FindAllString(m[2], -1), ".") + m[3], numbersIn(version), numbersIn(vendor)}
}

func numbersIn(text string) (all []int) {
	for _, number := range digits.FindAllString(text, -1) {
		n, _ := strconv.Atoi(number) // too large a number becomes the largest
		all = append(all, n)
	}
	return all
}

func (k kernel) file() string { return "vmlinuz-" + k.release }

func (k kernel) compare(other kernel) int {
	return cmp.Or(slices.Compare(k.version, other.version), slices.Compare(k.vendor, other.vendor))
}
