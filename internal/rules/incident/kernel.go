package incident

import (
	"regexp"
	"strings"
	"time"
)

// bootNoise is how long drivers and firmware complain after a boot.
const bootNoise = 3 * time.Minute

// These match the start of the kernel's lines. A pod that is killed at its own limit has "Memory cgroup" and another name.
var (
	oomLine     = regexp.MustCompile(`^(?:Out of memory.*: Kill|Memory cgroup out of memory: Kill.* \((?:k3s|k3s-server|etcd)\))`)
	ioErrorLine = regexp.MustCompile(`^(?:(?:\w+: )?(?:I/O|critical \w+) error, dev |EXT4-fs error \(device )(\w+)`)
	// wakeLine follows a suspend.
	wakeLine = regexp.MustCompile(`^PM: suspend exit`)
)

// kernelAlarms are parts of the lines that show trouble whatever their priority is, and also during a boot.
var kernelAlarms = []string{
	"blocked for more than ",
	" not responding, ",      // NFS
	" has not responded in ", // CIFS
	"soft lockup",
	"hard LOCKUP",
	"detected stall", // RCU
	"NETDEV WATCHDOG",
	"Undervoltage detected",
	"Under-voltage detected",
}

// quietKernelErrors are parts of the errors that some kernels log with a lower priority.
var quietKernelErrors = []string{
	"Oops: ",
	"general protection fault,", // that of a process has no comma
	"[Hardware Error]",
	"temperature above threshold",
	"temperature is above threshold",
	"page allocation failure",
	"file-max limit",
	"TCP: out of memory",
	"table full, dropping packet", // conntrack
	"neighbor table overflow",
	"timeout, aborting", // NVMe
	"timeout, reset controller",
	"controller is down",
	"hard resetting link", // SATA
	"uas_eh_abort_handler",
	"Remounting filesystem read-only",
}

// usualKernelErrors are parts of the errors of a healthy host: those of pods, of devices that K3s does not need, and of a shutdown.
var usualKernelErrors = []string{
	"Memory cgroup out of memory",
	"no destination available", // IPVS, for a Service without pods
	"overlayfs: ",
	"audit: ",
	"Bluetooth: ",
	"[drm",
	"ACPI ",
	"watchdog did not stop",

	// These follow the line about a task that hangs, which says more.
	"Tainted: ",
	"Not tainted ",
	"disables this message",
}

var (
	// volumeError matches the errors of block devices and filesystems. Its groups have the device, if the line names one.
	volumeError = regexp.MustCompile(`^(?:(?:\w+: )?(?:I/O|critical \w+) error, dev |Buffer I/O error on dev(?:ice)? |` +
		`(?:EXT4-fs|XFS|BTRFS)[^(]*\((?:device )?|Aborting journal on device |JBD2: .* for |sd \S+ \[)(\w+)|^ ?connection\d+:\d+: `)
	// plainDisk matches a device that is no layer above other ones.
	plainDisk = regexp.MustCompile(`^/dev/(?:[shv]d|xvd|nvme|mmcblk)`)
)

// parseKernel judges an unknown line by its priority.
func (r *Reader) parseKernel(l Line) sign {
	if kind := r.findKernelCause(l.Text); kind != "" {
		return sign{kind: kind}
	}

	isError := l.IsError || containsAny(l.Text, quietKernelErrors)
	if containsAny(l.Text, kernelAlarms) || isError && !r.isUsualError(l) {
		return sign{kind: KernelTrouble, text: l.Text}
	}
	return sign{}
}

// findKernelCause returns "" unless a line shows a cause.
func (r *Reader) findKernelCause(line string) Kind {
	if wakeLine.MatchString(line) {
		return Sleep
	}
	if oomLine.MatchString(line) {
		return OutOfMemory
	}
	if m := ioErrorLine.FindStringSubmatch(line); m != nil && isOnDisk(r.options.Device, m[1]) {
		return DiskError
	}
	return ""
}

func (r *Reader) isUsualError(l Line) bool {
	if 0 < l.Uptime && l.Uptime < bootNoise || containsAny(l.Text, usualKernelErrors) {
		return true
	}

	// The volumes of pods have errors whenever their storage restarts. But below LVM or ZFS, any disk may be the datastore's.
	m := volumeError.FindStringSubmatch(l.Text)
	return m != nil && plainDisk.MatchString(r.options.Device) && !isOnDisk(r.options.Device, m[1])
}

// isOnDisk reports whether a device, such as /dev/sda2, is the kernel's disk or one of its partitions.
func isOnDisk(device, disk string) bool {
	partition, isPrefix := strings.CutPrefix(device, "/dev/"+disk)
	if !isPrefix || partition == "" || disk == "" {
		return isPrefix && disk != ""
	}

	// A "p" stands between two numbers, as in nvme0n1p2.
	if endsInDigit := strings.TrimRight(disk, "0123456789") != disk; endsInDigit {
		return partition[0] == 'p'
	}
	return strings.Trim(partition, "0123456789") == ""
}
