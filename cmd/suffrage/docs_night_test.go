package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/mesh-tests/pages"
)

// The manual's script pauses Suffrage by day, and touches nobody else's pause.
func TestNightScript(t *testing.T) {
	if _, err := exec.LookPath("jq"); err != nil {
		t.Skip("jq is not installed")
	}
	_, script, _ := strings.Cut(pages.Read(t, "docs/4-operate/votes.md"), "# /etc/cron.hourly/suffrage-night\n")
	script, _, _ = strings.Cut(script, "```")
	const standIns = `
		date() { echo "$HOUR"; }
		suffrage() { if [ "$1" = status ]; then printf %s "$STATUS"; else printf %s "$1 $2 $3"; fi; }
	`
	status := func(pause *membership.Say) string {
		data, err := json.Marshal(view.Status{Paused: pause})
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	resumed := status(&membership.Say{By: "cron"})
	byCron, byOwner := status(&membership.Say{Value: true, By: "cron"}), status(&membership.Say{Value: true, By: "root@h1"})
	for _, test := range []struct{ name, hour, status, want string }{
		{"the first day", "08", status(nil), "pause --by cron"},
		{"before the night", "00", byCron, ""},
		{"the night begins", "01", byCron, "resume --by cron"},
		{"the last hour", "04", resumed, ""},
		{"the night ends", "05", resumed, "pause --by cron"},
		{"the owner's pause by day", "09", byOwner, ""},
		{"the owner's pause at night", "01", byOwner, ""},
		{"status fails", "09", "", ""},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", standIns+script)
		cmd.Env = append(os.Environ(), "HOUR="+test.hour, "STATUS="+test.status)
		if out, err := cmd.CombinedOutput(); err != nil || string(out) != test.want {
			t.Errorf("%s: the script ran %q (%v), want %q", test.name, out, err, test.want)
		}
	}
}
