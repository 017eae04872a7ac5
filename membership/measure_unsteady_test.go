package membership

import (
	"fmt"
	"strings"
	"testing"
)

func TestUnsteadyVoters(t *testing.T) {
	const powerCut = "restarted h1 3m 4m; restarted h2 3m 4m; restarted h3 3m 4m; crashed h1; crashed h3; crashed h2 3m"
	for _, c := range []struct{ name, script, want string }{
		{"no crash", "crashed h2", ""},
		{"one crash lasts 15 minutes", "crashed h2 14m", "h2 for 1m0s"},
		{"it is over after 15 minutes", "crashed h2 15m", ""},
		{"twice the longest gap", "crashed h2 40m 28m 23m", "h2 for 1m0s"},
		{"a quick loop lasts 15 minutes too", "crashed h2 3m 2m 1m", "h2 for 14m0s"},
		{"at most an hour", "crashed h2 100m 50m", "h2 for 10m0s"},
		{"an old crash is no gap", "crashed h2 5h 16m", ""},
		{"the worst first", "crashed h1 2m; crashed h2 9m 4m; crashed h3 1m", "h2 for 11m0s, h3 for 14m0s, h1 for 13m0s"},
		{"a standby has no vote to miss", "crashed h4 1m", ""},
		{"restarts that somebody asked for", "restarted h2 40s 30m 20m 10m; crashed h2", ""},
		{"an older agent, and an update", "restarted h2 40s 20m 10m", ""},
		{"an older agent, and a loop", "restarted h2 40s 30m 20m 10m", "h2 for 10m0s"},
		{"an older agent, and a reboot", "restarted h2 40s 30m 20m 10m; booted h2 10m20s", ""},
		{"sleeps", "absent h2 1m 30m 20m 10m", ""},
		{"a failed start after a power cut", powerCut + "; booted h2 5m", ""},
		{"voters that crash together", powerCut + "; booted h2 9h", "h2 for 12m0s"},
		{"failed starts before its vote", "crashed h2 6m; ended 5m h4 h2 completed", ""},
		{"a crash with its vote", "crashed h2 6m 4m; ended 5m h4 h2 completed", "h2 for 11m0s"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFleet(3, 2)
			for line := range strings.SplitSeq(c.script, "; ") {
				if err := f.apply(line); err != nil {
					t.Fatal(err)
				}
			}

			a := assess(f.inputs())
			var found []string
			for _, u := range a.unsteadyVoters() {
				found = append(found, fmt.Sprintf("%s for %s", u.host, u.until.Sub(testNow)))
			}
			if got := strings.Join(found, ", "); got != c.want {
				t.Errorf("unsteady: %q, want %q", got, c.want)
			}
			if got := a.isVoterUnsteady("h2"); got != strings.Contains(c.want, "h2") {
				t.Errorf("isVoterUnsteady(h2) = %t", got)
			}
		})
	}
}
