package main

import (
	"strings"
	"testing"

	"suffrage/internal/host/compose"
)

// Without that line the owner would have to replace K3s's container a second time.
func TestSetupNamesTheLineForAnEntryScript(t *testing.T) {
	for entrypoint, want := range map[string]bool{compose.Keep: true, compose.Replace: false, "": false} {
		var out strings.Builder
		printComposeSetup(&out, compose.Result{Service: "server", Hostname: "l1", File: "compose.override.yaml"}, entrypoint)
		before, _, _ := strings.Cut(out.String(), "docker compose up")
		if strings.Contains(before, "exec /opt/suffrage/suffrage container k3s /bin/k3s server YOUR_FLAGS") != want {
			t.Errorf("with --entrypoint %q:\n%s", entrypoint, &out)
		}
	}
}
