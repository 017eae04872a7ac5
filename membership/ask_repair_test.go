package membership

import (
	"strings"
	"testing"
)

func TestWhyNoUnattendedRepair(t *testing.T) {
	full := func(voters int) *fleet {
		f := newFleet(voters, 1)
		f.in.Policy.Mode, f.in.Policy.Defrag = Active, true
		for i := range f.in.View.Members {
			f.in.View.Members[i].Quota = 100 << 20
		}
		f.mustApply(t, "alarm NOSPACE h1")
		return f
	}
	check := func(what string, f *fleet, host, want string) {
		t.Helper()
		if got := WhyNoUnattendedRepair(f.inputs(), host); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	for changes, want := range map[string]string{
		"":                "",
		"downtime h4 1m":  "",
		"agent h4 1h":     "",
		"mode dry-run":    "needs mode active",
		"mode lead":       "needs mode active",
		"paused":          "no pause",
		"recorded c0":     "restored",
		"error no quorum": "could not be read",

		"alarm CORRUPT h3":          "CORRUPT",
		"stores h2 ffffffff":        "data-differs(h2)",
		"silent h2":                 "(h2)",
		"silent h2 2h; agent h2 2h": "voter-down(h2)",
		"agent h2 5s":               "voter-not-responding(h2)",
		"agent h1 5s":               "voter-not-responding(h1)",
		"down h2":                   "voter-not-responding(h2)",
		"upgrading h3":              "voter-not-responding(h3)",
		"lag h3 9000":               "voter-lagging(h3)",
		"leader nobody":             "no-leader",
		"rtt h1 h2 297x20ms 3xlost": "pair-unreachable(h1,h2)",
		"learner h4":                "learner-present",
		"removal h3 other":          "stale-removal",

		"downtime h1 1m":              "down-on-purpose(h1)",
		"downtime h2 1m":              "down-on-purpose(h2)",
		"downtime h2 2h -1h":          "down-on-purpose(h2)",
		"downtime h2 1m; task defrag": "down-on-purpose(h2)",

		"version h3 3.6.4":          "unsafe-version(h3)",
		"free h3 100MiB":            "disk-space(h3)",
		"quota h3 0MiB 90MiB 50MiB": "h3 does not report its quota",
	} {
		f := full(3)
		f.mustApply(t, changes)
		check(changes, f, "h1", want)
	}
	check("one voter", full(1), "h1", "")
	check("a standby's agent", full(3), "h4", "h4 has no vote")
	f := full(3)
	f.in.Policy.Defrag = false
	check("automatic defragmentation is off", f, "h1", "automatic defragmentation")
	check("no alarm", newFragmented(3), "h1", "no alarm")
}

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
