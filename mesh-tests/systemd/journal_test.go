package systemd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/mesh-tests/part"
)

// TestJournalHasTheLevels asks a real journal for the warnings, as the guide does.
func TestJournalHasTheLevels(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	h1 := unset(t, "h1").hosts["h1"]
	h1.run("suffrage", "init")
	h1.run("suffrage", "config", "set", "--local", "log.format", "json")
	await := func(priority, piece string) (lines string) {
		t.Helper()
		polltest.Every(t, time.Second, lasting, "the journal has "+piece, func() error {
			if lines = h1.run("journalctl", "-q", "-t", "suffrage", "-p", priority, "-o", "cat"); !strings.Contains(lines, piece) {
				return fmt.Errorf("it has:\n%s", lines)
			}
			return nil
		})
		return lines
	}
	await("info", `"level":"INFO","msg":"decision changed"`)

	h1.run("systemctl", "stop", "suffrage-member")
	await("warning", `"level":"WARN","msg":"refusal"`)

	// A service that cannot start says why.
	h1.run("sh", "-c", "echo 'no_such_key: 1' >>/etc/suffrage/suffrage.yaml")
	h1.run("systemctl", "restart", "--no-block", "suffrage-controller")
	await("err", "no_such_key")

	warnings := await("warning", "no_such_key")
	t.Log(warnings)
	for line := range strings.Lines(warnings) {
		if strings.HasPrefix(line, "<") || strings.Contains(line, "level=INFO") || strings.Contains(line, `"level":"INFO"`) {
			t.Errorf("among the warnings is %s", line)
		}
	}
}
