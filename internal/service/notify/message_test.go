package notify

import (
	"strings"
	"testing"
)

func TestMessageFromAContainerHasItsCommands(t *testing.T) {
	t.Setenv("SUFFRAGE_CONTAINER", "1")
	m := Entry{Title: "etcd has no quorum", Next: "sudo suffrage cluster reset"}.message("c1", 0)
	if !strings.Contains(m.body, "Next: docker compose exec suffrage suffrage cluster reset") {
		t.Errorf("it says: %s", m.body)
	}
}

func TestUnitsKeepTheirNames(t *testing.T) {
	for text, want := range map[string]string{
		"sudo journalctl -u suffrage-run@upgrade-k3s": "sudo journalctl -u suffrage-run@upgrade-k3s",
		"on h4: sudo journalctl -u 'k3s*'":            "on h4: sudo journalctl -u 'k3s*'",
		"journalctl -u suffrage-run@everyone":         "journalctl -u suffrage-run＠everyone",
		"journalctl -u @anna, and *this*":             "journalctl -u ＠anna, and ∗this∗",
	} {
		if got := newMessage("title", text).body; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
