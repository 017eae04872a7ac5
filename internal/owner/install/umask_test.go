package install

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"suffrage/mesh-tests/apart"
)

// Hardened systems give root the umask 077. The services run as other users, and must still read their files.
func TestUmaskChangesNoMode(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	if apart.RanInSandbox(t) {
		return
	}
	defer syscall.Umask(syscall.Umask(0o022))

	for name, prepare := range map[string]func(*sandboxHost) command{
		"init":         func(*sandboxHost) command { return initWith(Options{}) },
		"init for K3s": func(*sandboxHost) command { return initWith(Options{Voters: 3, ForK3s: true}) },
		"init on K3s":  func(h *sandboxHost) command { h.startK3s(); return initWith(Options{}) },
		"join":         func(h *sandboxHost) command { h.startFirstHost(); return h.join },
		"join on K3s":  func(h *sandboxHost) command { h.startK3s(); h.startFirstHost(); return h.join },
	} {
		var states [][]string
		for _, umask := range []int{0o022, 0o077} {
			t.Run(name, func(t *testing.T) {
				h := newSandboxHost(t)
				run := prepare(h)
				defer syscall.Umask(syscall.Umask(umask))
				must(t, run(t.Context()))
				states = append(states, strings.Split(h.describe(), "\n"))
			})
		}
		if len(states) < 2 {
			continue
		}

		for _, line := range states[0] {
			// On a real host, systemd makes the links, and gives the CA a umask of its own.
			isOfSandbox := strings.Contains(line, ".wants/") || strings.Contains(line, "authority/socket")
			if !isOfSandbox && !slices.Contains(states[1], line) {
				t.Errorf("%s: only the umask 022 gives %s", name, line)
			}
		}
	}
}
