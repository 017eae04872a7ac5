package probes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v3/common"
	"github.com/shirou/gopsutil/v3/cpu"
	"github.com/shirou/gopsutil/v3/host"
	"golang.org/x/sys/unix"
)

// System is what the machine and its kernel say of themselves.
type System struct {
	// OS is such as "debian 12.5", Kernel its release.
	OS, Kernel string
	// Guest is what this machine is a guest of, such as "kvm"; "virtual" where only that
	// is known, and empty where it is nobody's guest.
	Guest  string
	Booted time.Time
	// BootID is another one after each boot, also in a container.
	BootID string
}

// ReadSystem reads what does not change while the machine runs. Ask once: on some systems it starts
// lsb_release.
func ReadSystem(ctx context.Context, root string) (System, error) {
	ctx = below(ctx, root)
	name, _, version, err := host.PlatformInformationWithContext(ctx)
	kernel, kerr := host.KernelVersionWithContext(ctx)
	guest, role, gerr := host.VirtualizationWithContext(ctx)
	booted, berr := host.BootTimeWithContext(ctx)
	id, ierr := ReadBootID(root)
	if err := errors.Join(err, kerr, gerr, berr, ierr); err != nil {
		return System{}, fmt.Errorf("probes: system: %w", err)
	}
	s := System{OS: strings.TrimSpace(name + " " + version), Kernel: kernel, Booted: time.Unix(int64(booted), 0),
		BootID: id + containerBoot(root)}
	if s.Guest = ReadGuest(root); role == "guest" {
		s.Guest = cmp.Or(s.Guest, guest, "virtual")
	}
	return s, nil
}

// containerBoot tells the boots of a container apart where the kernel's ID does not. A container's manager
// mounts its own ID over the kernel's, but systemd 252 gives a sandboxed service a new /proc without that mount.
// systemd writes /run/systemd/container once in each boot.
func containerBoot(root string) string {
	var id unix.Statfs_t
	mark, err := os.Stat(filepath.Join(root, "run/systemd/container"))
	if err != nil || unix.Statfs(filepath.Join(root, bootIDFile), &id) != nil || id.Type != unix.PROC_SUPER_MAGIC {
		return ""
	}
	return fmt.Sprintf("+%d", mark.ModTime().UnixMicro())
}

const bootIDFile = "proc/sys/kernel/random/boot_id"

// ReadBootID returns the kernel's ID of the present boot. root stands for the host's /.
func ReadBootID(root string) (string, error) {
	id, err := os.ReadFile(filepath.Join(root, bootIDFile))
	return strings.TrimSpace(string(id)), err
}

// Steal measures how much of its processors' time the machine below kept for others.
//
// Not for concurrent use.
type Steal struct{ stolen, all float64 }

// Sample gives the share since the last sample, 0 to 1; the first one, since the machine started.
func (s *Steal) Sample(ctx context.Context, root string) (float64, error) {
	times, err := cpu.TimesWithContext(below(ctx, root), false)
	if err != nil {
		return 0, fmt.Errorf("probes: steal: %w", err)
	}
	if len(times) == 0 {
		return 0, errors.New("probes: steal: the kernel tells no processor times")
	}
	before := *s
	t := times[0] // the time of guests is part of User and Nice
	s.stolen, s.all = t.Steal, t.User+t.Nice+t.System+t.Idle+t.Iowait+t.Irq+t.Softirq+t.Steal
	if s.all <= before.all || s.stolen < before.stolen {
		return 0, nil
	}
	return (s.stolen - before.stolen) / (s.all - before.all), nil
}

// below makes gopsutil read below a root. It reads the mounts of this process: those of process 1
// differ where the agent's unit has some of its own.
func below(ctx context.Context, root string) context.Context {
	return context.WithValue(ctx, common.EnvKey, common.EnvMap{
		common.HostProcEnvKey: filepath.Join(root, "proc"), common.HostSysEnvKey: filepath.Join(root, "sys"),
		common.HostEtcEnvKey: filepath.Join(root, "etc"), common.HostDevEnvKey: filepath.Join(root, "dev"),
		common.HostRootEnvKey: root, "HOST_PROC_MOUNTINFO": filepath.Join(root, "proc/self/mountinfo"),
	})
}
