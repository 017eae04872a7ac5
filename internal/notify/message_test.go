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
