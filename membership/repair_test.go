package membership

import (
	"strings"
	"testing"
)

func TestCanRepair(t *testing.T) {
	for changes, want := range map[string]string{
		"":                                       "",
		"downtime h2 1m":                         "down-on-purpose(h2)",
		"downtime h2 1m; silent h2":              "down-on-purpose(h2)",
		"down h2":                                "voter-not-responding(h2)",
		"agent h2 5s":                            "voter-not-responding(h2)",
		"rtt h1 h2 297x20ms 3xlost":              "pair-unreachable(h1,h2)",
		"downtime h2 1m; task defrag; silent h2": "down-on-purpose(h2)",

		// Waiting would not end these.
		"silent h2; agent h2":                                "",
		"downtime h2 2h -1h; silent h2":                      "",
		"downtime h2 1m; task defrag":                        "",
		"downtime h2 1m; node h2 True; boots h2 old new new": "",
		"stores h2 ffffffff":                                 "",

		// These concern no other voter.
		"downtime h3 1m": "",
		"downtime h4 1m": "",
	} {
		f := newFleet(3, 2)
		f.mustApply(t, changes+"; alarm NOSPACE h1")
		held := each(CanRepair(f.inputs(), *f.member("h3")), func(r Refusal) string { return string(r.Code) + "(" + r.Subject + ")" })
		if got := strings.Join(held, " "); got != want {
			t.Errorf("%s: got %q, want %q", changes, got, want)
		}
	}
}
