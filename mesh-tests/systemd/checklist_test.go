package systemd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/show/report"
	"suffrage/mesh-tests/part"
)

// TestSetupEndsComplete pastes the open steps that init and status list. Then another host collects the timeline
// through the agent's sandbox.
func TestSetupEndsComplete(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2")
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	listed := h1.enter("sudo suffrage init")
	h2.enter(hint(t, listed, joinLine))
	h1.statusHint("To finish the set-up: .* host eligible h1 h2 .* --placement best .* key --new .* notify -")
	step := func(title string) string {
		return strings.TrimSpace(strings.TrimPrefix(hint(t, listed, title+": .*"), title+":"))
	}
	h1.enter(step("allow hosts to vote"))
	h1.enter(step("choose best or limits"))
	h1.enter(step("create a backup key"))
	h1.enter("echo 'generic+http://localhost:7401/livez?method=GET' | " + step("get notifications")) // the agent's own health check
	h1.statusHint("keep the votes apart: .* agent.zone MACHINE")                                     // the hosts are containers
	h1.enter(hint(t, listed, "sudo suffrage config set controller.separate_machines true"))
	left := "To finish the set-up: allow hosts to vote: sudo suffrage host eligible h2$"
	h1.statusHint(left)
	h2.statusHint(left) // it learns of the key and the URL from h1's agent
	h2.enter("sudo suffrage host eligible h2")
	if said := h1.statusText() + h1.enter("sudo suffrage init"); strings.Contains(said, "set-up") {
		t.Errorf("the list stays: %s", said)
	}

	collects := func(h *machine, other int) error {
		var r report.Report
		out, err := h.try("suffrage", "report", "-o", "json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &r)
		}
		if err == nil && (len(r.Sources) != 2 || r.Sources[other].Files == 0 || r.Sources[other].Error != "") {
			err = fmt.Errorf("the sources on %s are %+v", h.name, r.Sources)
		}
		return err
	}
	// Only the leading controller writes the timeline, and either may lead.
	polltest.Every(t, time.Second, lasting, "a host collects the timeline of the other", func() error {
		if err := collects(h2, 0); err == nil {
			return nil
		}
		return collects(h1, 1)
	})
	hint(t, h2.enter("sudo suffrage report"), "Is it worth switching to active")
}
