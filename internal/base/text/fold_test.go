package text

import "testing"

func TestFold(t *testing.T) {
	for _, tt := range []struct{ name, in, want string }{
		{"short lines", "a  b\n\n> ", "a  b\n\n> "},
		{"progress", "23:48:11  waiting for the controller on h3 to start\n", "23:48:11  waiting for the controller on\n          h3 to start\n"},
		{"a command", "  → if it is gone: sudo suffrage host replace h2; then wait", "  → if it is gone:\n    sudo suffrage host replace h2; then\n    wait"},
		{"brackets", "upgrade the controller first (suffrage versions), or wait", "upgrade the controller first\n    (suffrage versions), or wait"},
		{"a quoted value", `no terminal: add --confirm "replace h1; now"`, "no terminal: add\n    --confirm \"replace h1; now\""},
		{"a command that cannot fit", "  sudo suffrage join 192.0.2.1 0123456789abcdef", "  sudo suffrage join 192.0.2.1 0123456789abcdef"},
	} {
		if got := Fold(40, tt.in); got != tt.want {
			t.Errorf("%s: got\n%s\nwant\n%s", tt.name, got, tt.want)
		}
	}
}
