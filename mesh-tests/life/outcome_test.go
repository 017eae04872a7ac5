package life

import "testing"

func TestIsRefusal(t *testing.T) {
	const coded = "pinned(h1): h1 is pinned by root [hold]\n→ if its vote may go: suffrage host unpin h1\n"
	for _, tt := range []struct {
		printed string
		code    int
		want    bool
	}{
		{coded + "suffrage: nothing was requested: swap h1 for h4 would be refused\n", 1, true},
		{"suffrage: leave h2 on: the fleet cannot\ndo without it now\n", 1, true},
		{"suffrage: h2 is a voter: move its vote away first: suffrage swap h2 OTHER\n", 1, true},
		{"suffrage: nothing was changed: it needs a confirmation\n", 2, false},
		{"suffrage: nothing was changed, because the snapshot failed\n", 1, false},
		{coded + "nothing was changed: yet\nsuffrage: operation 7 ended undone\n", 1, false},
		{"suffrage: dial tcp 10.0.0.1:7404: connection refused\n", 1, false},
		{"panic: nothing was changed: nil map\n", 1, false},
		{"", 1, false},
	} {
		if got := (result{printed: tt.printed, code: tt.code}).isRefusal(); got != tt.want {
			t.Errorf("%+v: got %t", tt, got)
		}
	}
	refused := result{printed: coded + "suffrage: nothing was requested: it would be refused\n", code: 1}
	if !refused.isRefusalWith("pinned by") || refused.isRefusalWith("paused") {
		t.Error("a refusal is not told by its words")
	}
}

func TestBlames(t *testing.T) {
	for printed, want := range map[string]bool{
		"suffrage: the agent of h2 does not answer":        true,
		"suffrage: dial tcp 10.0.0.12:7404: no route":      true,
		"suffrage: dial tcp 10.0.0.120:7404: no route":     false,
		"Waiting for h2\nsuffrage: the file is unreadable": false,
	} {
		if got := (result{printed: printed, code: 1}).blames("h2", "10.0.0.12"); got != want {
			t.Errorf("%q: got %t", printed, got)
		}
	}
}
