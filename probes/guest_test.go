package probes_test

import (
	"testing"

	"suffrage/probes"
)

func TestReadGuest(t *testing.T) {
	const vendor, product = "sys/class/dmi/id/sys_vendor = ", "sys/class/dmi/id/product_name = "
	const flag = `proc/cpuinfo = processor : 0\nflags : fpu hypervisor lahf_lm\n`
	for _, tt := range []struct {
		name  string
		files []string
		want  string
	}{
		{"a board", nil, ""},
		{"a machine that runs guests", []string{vendor + "Dell Inc.", `proc/cpuinfo = flags : fpu vmx\n`}, ""},
		{"a Surface", []string{vendor + "Microsoft Corporation", product + "Surface Pro"}, ""},
		{"a Mac", []string{vendor + "Apple Inc.", product + "Macmini8,1"}, ""},
		{"a metal instance", []string{vendor + "Amazon EC2", product + "m6g.metal"}, ""},
		{"Xen's dom0", []string{flag, "proc/xen/capabilities = control_d"}, ""},
		{"Proxmox", []string{flag, vendor + "QEMU"}, "kvm"},
		{"Hyper-V", []string{vendor + "Microsoft Corporation", product + "Virtual Machine"}, "hyperv"},
		{"a VM on a Mac", []string{vendor + "Apple Inc.", product + "Apple Virtualization Generic Platform"}, "apple"},
		{"an instance on ARM", []string{vendor + "Amazon EC2", product + "m6g.large"}, "virtual"},
		{"ARM without DMI", []string{"sys/bus/virtio/devices/virtio0/device = 0x0001"}, "virtual"},
		{"an unknown hypervisor", []string{flag, vendor + "Example"}, "virtual"},
		{"LXC", []string{vendor + "Dell Inc.", "run/systemd/container = lxc"}, "lxc"},
		{"Docker", []string{".dockerenv = "}, "docker"},
		{"Podman", []string{"run/.containerenv = "}, "podman"},
	} {
		root := t.TempDir()
		for _, file := range tt.files {
			put(t, root, file)
		}
		if got := probes.ReadGuest(root); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
