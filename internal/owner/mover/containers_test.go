package mover

import (
	"strings"
	"testing"

	"suffrage/internal/host/container"
)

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
	if err := new(Move).openHost(t.Context()); err == nil || !strings.Contains(err.Error(), "stop it there with Ctrl-C") {
		t.Errorf("in a container: %v", err)
	}
}
