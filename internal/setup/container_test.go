package setup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/container"
	"suffrage/internal/settings"
)

func TestContainerRefusesWhatNeedsSystemd(t *testing.T) {
	t.Setenv("SUFFRAGE_CONTAINER", "1")
	path := filepath.Join(t.TempDir(), "suffrage.yaml")
	const own = "host: c1\nflavour: k3s\n"
	if err := os.WriteFile(path, []byte(own), 0o644); err != nil {
		t.Fatal(err)
	}
	o := Options{Config: path, ForK3s: true, DryRun: true}
	_, _, initErr := Init(t.Context(), o)
	_, _, joinErr := Join(t.Context(), o, "192.0.2.1")
	if !errors.Is(initErr, errContainerForK3s) || !errors.Is(joinErr, errContainerForK3s) {
		t.Errorf("init --for-k3s: %v; join --for-k3s: %v", initErr, joinErr)
	}
	if got, _ := os.ReadFile(path); string(got) != own {
		t.Errorf("the settings have changed:\n%s", got)
	}
}

func TestContainerGetsNoPowerOverItsHost(t *testing.T) {
	t.Setenv("SUFFRAGE_CONTAINER", "1")
	path := filepath.Join(t.TempDir(), "suffrage.yaml")
	const own = "host: c1\nflavour: k3s\n"
	if err := os.WriteFile(path, []byte(own), 0o644); err != nil {
		t.Fatal(err)
	}
	for key, value := range map[string]string{"agent.reboot": "true", "address.ip": "192.0.2.10/24"} {
		change := localChange{path: path, Change: settings.Change{Set: map[string]string{key: value}}}
		if _, err := change.run(t.Context()); !errors.Is(err, errContainerGrant) {
			t.Errorf("%s: %v, want: %v", key, err, errContainerGrant)
		}
	}
	if got, _ := os.ReadFile(path); string(got) != own {
		t.Errorf("the settings have changed:\n%s", got)
	}
}

// No host may send the owner to another one, which then refuses.
func TestMoveIsRefusedOnAllHostsOfAFleetWithContainers(t *testing.T) {
	systems := map[string]string{"h1": "debian 13", "c1": container.OS, "c2": container.OS}
	systemOf := func(host string) string { return systems[host] }
	if err := refuseContainers([]string{"h1", "silent"}, systemOf); err != nil {
		t.Errorf("without containers: %v", err)
	}
	if err := refuseContainers([]string{"c1", "c2", "h1"}, systemOf); err == nil || !strings.Contains(err.Error(), "in a container on c1, c2") {
		t.Errorf("on a host with systemd: %v", err)
	}
	t.Setenv("SUFFRAGE_CONTAINER", "1")
	if _, _, err := Move(t.Context(), MoveOptions{}); err == nil || !strings.Contains(err.Error(), "stop it there with Ctrl-C") {
		t.Errorf("in a container: %v", err)
	}
}
