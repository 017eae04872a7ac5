package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/internal/host/container"
	"suffrage/internal/host/standby"
	"suffrage/membership/host"
)

// UnitReader is the part of systemd that lists and reads units.
type UnitReader interface {
	ActiveServices(ctx context.Context) ([]string, error)
	File(ctx context.Context, u host.Systemd) (host.UnitFile, error)
}

// Manager starts this host's services.
type Manager interface {
	UnitReader
	standby.Systemd
}

// LocalManager returns systemd, or what takes its place in a container.
func LocalManager() Manager {
	if container.Inside() {
		return container.Here
	}
	return standby.Bus("")
}

// The units of Suffrage's services.
const (
	AuthorityUnit  = "suffrage-authority.service"
	AgentUnit      = "suffrage-agent.service"
	ControllerUnit = "suffrage-controller.service"
	AddressUnit    = "suffrage-address.service"
)

// UnitDir gets the units that no package has installed.
const UnitDir = "/usr/local/lib/systemd/system"

// Systemctl runs systemctl, or what takes its place in a container.
func Systemctl(ctx context.Context, args ...string) error {
	if container.Inside() {
		return container.Here.Systemctl(ctx, args...)
	}
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %w: %s; correct that, then run the same command again", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// EnableUnit starts one of Suffrage's units, now and at every boot. It writes the unit if no package has.
func EnableUnit(ctx context.Context, unit string) error {
	if Systemctl(ctx, "cat", unit) != nil {
		text, err := deploy.Systemd.ReadFile("systemd/" + unit)
		if err != nil {
			return err
		}
		if err := errors.Join(os.MkdirAll(UnitDir, 0o755), durable.WriteFile(filepath.Join(UnitDir, unit), text, 0o644), Systemctl(ctx, "daemon-reload")); err != nil {
			return err
		}
	}
	return Systemctl(ctx, "enable", "--quiet", "--now", unit)
}

// ControlUnits runs systemctl for each of the units that exists.
func ControlUnits(ctx context.Context, systemd UnitReader, args []string, units ...string) error {
	for _, unit := range units {
		if unit == "" {
			continue
		}
		file, err := systemd.File(ctx, host.Systemd{Name: unit})
		if err == nil && file.Loaded == "loaded" {
			err = Systemctl(ctx, append(slices.Clone(args), unit)...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// WaitReady polls until ready returns "". After two seconds it reports each new reason.
func WaitReady(parent context.Context, progress fleet.Progress, most time.Duration, ready func(context.Context) (why string)) error {
	ctx, cancel := context.WithTimeout(parent, most)
	defer cancel()
	began, last := time.Now(), ""
	for {
		why := ready(ctx)
		if why == "" {
			return nil
		}
		if why != last && time.Since(began) > fleet.SlowAfter {
			progress.Printf("Waiting: %s", why)
			last = why
		}
		if !poll.Sleep(ctx, 300*time.Millisecond) {
			if parent.Err() != nil {
				return fmt.Errorf("stopped while waiting: %s; to continue, run the same command again", why)
			}
			return fmt.Errorf("still not ready after %s: %s; to continue, run the same command again", most, why)
		}
	}
}
