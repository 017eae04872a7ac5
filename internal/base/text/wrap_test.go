package text

import (
	"slices"
	"strings"
	"testing"
)

func TestWrapKeepsCommandsWhole(t *testing.T) {
	for _, command := range []string{
		"suffrage remove-dead h3",
		"systemctl status suffrage-member",
		"sudo ss -ltnp 'sport = :2379'",
		"sudo chown root /etc/a.yaml && sudo chmod 0644 /etc/a.yaml",
		`sudo suffrage cluster reset --confirm "etcd is dead on h1, h2" --yes`,
	} {
		for _, sentence := range []string{"→ X", "if it is gone for good: X; then wait", "on h3, run: X (see the manual)", "To go on: X. It asks first."} {
			s := strings.Replace(sentence, "X", command, 1)
			for width := 10; width <= 100; width++ {
				got := Wrap(width, s, "  ")
				if !strings.Contains(got, command) || !slices.Equal(strings.Fields(got), strings.Fields(s)) {
					t.Fatalf("at %d columns:\n%s", width, got)
				}
				for line := range strings.SplitSeq(got, "\n") {
					if !fits(width, line) && strings.Trim(line, " →;.") != command {
						t.Fatalf("more than the command exceeds %d columns:\n%s", width, got)
					}
				}
			}
		}
	}
}

func TestWrapBreaks(t *testing.T) {
	for _, want := range []string{
		"",
		"→",
		"rtt to h1 p99 340 ms,\nlimit 250 ms",
		"the host has no more than\n2.8 GiB to spare",
		"to see the reason, run\nsuffrage explain h3 and wait",
		"on a voter run\n'sudo suffrage host invite' at\nonce",
		"an older suffrage wrote this\nfile long before any upgrade",
		"see: suffrage x 'unclosed; and\nmore",
	} {
		if got := Wrap(30, want, ""); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}
