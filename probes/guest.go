package probes

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// hypervisors are the beginnings of "VENDOR PRODUCT" in DMI, and the kinds of guest that they show. Amazon's metal instances
// and Apple's and Microsoft's own computers have these vendors too, so the vendor alone does not always tell.
var hypervisors = []struct{ dmi, kind string }{
	{"QEMU", "kvm"}, {"VMware", "vmware"}, {"innotek", "vbox"}, {"Parallels", "parallels"}, {"Xen", "xen"},
	{"Microsoft Corporation Virtual Machine", "hyperv"}, {"Apple Inc. Apple Virtualization", "apple"},
}

var hypervisorFlag = regexp.MustCompile(`(?m)^flags\s*:.* hypervisor\b`)

// ReadGuest returns the kind of container or virtual machine that a host is, such as "lxc" or "kvm". That is "virtual" if only
// so much is known, and "" if nothing shows a guest. It needs no permission. root stands for the host's /.
func ReadGuest(root string) string {
	read := func(name string) string {
		content, _ := os.ReadFile(filepath.Join(root, name)) // most hosts lack most of these files
		return strings.TrimSpace(string(content))
	}
	has := func(pattern string) bool {
		matches, err := filepath.Glob(filepath.Join(root, pattern))
		return err == nil && len(matches) > 0
	}

	switch container := read("run/systemd/container"); {
	case container != "":
		return container
	case has(".dockerenv"):
		return "docker"
	case has("run/.containerenv"):
		return "podman"
	case strings.Contains(read("proc/xen/capabilities"), "control_d"): // Xen's dom0 is the machine itself
		return ""
	}

	dmi := read("sys/class/dmi/id/sys_vendor") + " " + read("sys/class/dmi/id/product_name")
	for _, h := range hypervisors {
		if strings.HasPrefix(dmi, h.dmi) {
			return h.kind
		}
	}

	// ARM has no such flag, and often no DMI.
	isNitroGuest := strings.HasPrefix(dmi, "Amazon EC2") && !strings.Contains(dmi, ".metal")
	hasVirtualDevices := has("sys/bus/virtio/devices/*") || has("proc/device-tree/hypervisor")
	if hypervisorFlag.MatchString(read("proc/cpuinfo")) || hasVirtualDevices || isNitroGuest {
		return cmp.Or(read("sys/hypervisor/type"), "virtual")
	}
	return ""
}
