// Package machinetest gives tests a host's services and files, without systemd.
package machinetest

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/host/services"
	"suffrage/membership/host"
)

// Services is a systemd whose units run these command lines.
type Services struct {
	services.Manager
	Commands map[string]string
}

// File returns the command line of a unit. No unit counts as loaded.
func (s Services) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	command, running := s.Commands[u.Name]
	return host.UnitFile{Running: running, PID: 1, Program: strings.Fields(command)}, nil
}

// ActiveServices returns all units that have a command line.
func (s Services) ActiveServices(context.Context) ([]string, error) {
	return slices.Collect(maps.Keys(s.Commands)), nil
}

// RootWith returns the root directory of a host named h1 that has these files.
func RootWith(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	files["/proc/sys/kernel/hostname"] = "h1\n"
	for path, text := range files {
		path = filepath.Join(root, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return root
}
