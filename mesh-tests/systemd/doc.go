// Package systemd proves on booted hosts what the unit files, the fence and
// membership/host's Systemd promise: each host is a Debian of its own with
// systemd as its first process, in systemd-nspawn, on an overlay over one root.
//
// It needs root and what mesh-tests/tools/root.sh makes; `make systemd` runs it. Every
// host takes away what it made: its processes by their cgroup, its mounts, its
// network namespace.
//
// These hosts share this machine's kernel, so they cannot show resource limits or the loss of what was not synced.
// The TestKernel… tests have a host in QEMU: see package kernel.
package systemd
