package notify

import (
	"encoding/json"
	"strings"
	"testing"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/event"
)

func TestMessageFromAContainerHasItsCommands(t *testing.T) {
	// A host with systemd notes the problem, and a container sends the message.
	stored, _ := json.Marshal(newEntry(event.Notice{Next: advice.From(advice.Sudo("suffrage cluster reset"))}))
	advice.SetReader(&advice.Docker{})
	defer advice.SetReader(nil)
	var e Entry
	if err := json.Unmarshal(stored, &e); err != nil || e.Next != "sudo suffrage cluster reset" {
		t.Fatalf("the ledger has %s: %v", stored, err)
	}
	m := e.message("c1", 0)
	if !strings.Contains(m.body, "Next: docker compose exec suffrage suffrage cluster reset") {
		t.Errorf("it says: %s", m.body)
	}
}

func TestCommandsKeepTheirArguments(t *testing.T) {
	for text, want := range map[string]string{
		"sudo journalctl -u suffrage-run@upgrade-k3s": "sudo journalctl -u suffrage-run@upgrade-k3s",
		"on h4: sudo journalctl -u 'k3s*'":            "on h4: sudo journalctl -u 'k3s*'",
		"journalctl -u suffrage-run@everyone":         "journalctl -u suffrage-run＠everyone",
		"--endpoints 'https://[fd00::1]:2379'":        "--endpoints 'https://[fd00::1]:2379'",
		"--endpoints 'https://[a](b):2379'":           "--endpoints 'https://(a)(b):2379'",
		"journalctl -u @anna, and *this*":             "journalctl -u ＠anna, and ∗this∗",
	} {
		if got := newMessage("title", text).body; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
