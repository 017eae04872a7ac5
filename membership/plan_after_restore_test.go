package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
)

// restoredFleet grows to five voters. Its hosts have no marks, and its membership has just changed.
func restoredFleet(t *testing.T, voters, standbys int, changes ...string) *fleet {
	t.Helper()
	f := newFleet(voters, standbys)
	f.in.Policy.Target, f.in.Policy.Regrow, f.in.Policy.Maximum = voters-1+voters%2, 5, 6
	for i := range f.in.View.Hosts {
		f.in.View.Hosts[i].Mark = Mark{}
		f.in.View.Hosts[i].Facts.Server = &fitness.ServerFacts{Role: "standby", Fenced: true}
	}
	for _, line := range append([]string{"changed 5s"}, changes...) {
		if err := f.apply(line); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func TestNextRegrow(t *testing.T) {
	for _, tt := range []struct {
		name             string
		voters, standbys int
		changes          []string
		want, warning    string
	}{
		{"alone", 1, 0, nil, "{[] 0 false}",
			"has 1 of its 5 voters, and grows to 3 when 2 more hosts have joined: sudo suffrage host invite; to stay at 1: suffrage target 1"},
		{"two hosts", 1, 1, nil, "{[] 0 false}", "when 1 more host has joined"},
		{"three hosts", 1, 2, nil, "{[h2 h3] 3 false}", "the controller adds the next one"},
		{"a pause", 1, 2, []string{"paused"}, "{[] 0 false}",
			"has 1 of its 5 voters, and does not grow while Suffrage is paused: suffrage resume"},
		{"four hosts", 1, 3, nil, "{[h2 h3] 3 false}", "the controller adds the next one"},
		{"more hosts than votes", 1, 7, nil, "{[h2 h3 h4 h5] 5 false}", "the controller adds the next one"},
		{"the owner's choice first", 1, 3, []string{"mark h4 eligible"}, "{[h2] 3 false}", "the controller adds the next one"},
		{"an ineligible host", 1, 2, []string{"mark h3 ineligible"}, "{[] 0 false}", "(h3 is marked ineligible)"},
		{"a silent host", 1, 2, []string{"agent h3"}, "{[] 0 false}", "(h3 does not answer)"},
		{"a member that waits", 1, 2, []string{"server h3 running"}, "{[] 0 false}", "(suffrage-member runs on h3 without a vote)"},
		{"requested", 1, 2, []string{"mark h2 eligible", "mark h3 eligible", "grow to 3 1s"},
			"{[] 0 false}", "the controller adds the next one"},
		{"another host for one that died", 2, 2, []string{"mark h3 eligible", "agent h3", "grow to 3 1s"},
			"{[h4] 0 false}", "the controller adds the next one"},
		{"the request is gone", 2, 1, []string{"target 3"}, "{[h3] 3 false}", "the controller adds the next one"},
		{"the owner's request", 3, 2, []string{"request h3 h4 1s"}, "{[] 0 false}", "the controller adds the next one"},
		{"five onto three", 3, 0, nil, "{[] 0 false}",
			"has 3 of its 5 voters, and grows to 5 when 2 more hosts have joined: sudo suffrage host invite; to stay at 3: suffrage target 3"},
		{"two more join later", 3, 2, nil, "{[h4 h5] 5 false}", "the controller adds the next one"},
		{"the maximum", 3, 2, []string{"maximum 4"}, "{[] 0 false}", "raise controller.maximum to 6"},
		{"an older version made four voters", 4, 0, []string{"target 1"}, "{[] 0 false}", "grows to 5 when 1 more host has joined"},
		{"an older version made all", 5, 0, []string{"target 1"}, "{[] 5 false}", ""},
		{"another cluster", 1, 2, []string{"recorded c0"}, "{[] 0 false}", "has 1 of its 5"},
		{"the last request", 5, 0, []string{"grow to 5 1s"}, "{[] 0 false}", ""},
		{"complete", 5, 1, nil, "{[] 0 true}", ""},
	} {
		in := restoredFleet(t, tt.voters, tt.standbys, tt.changes...).inputs()
		if got := fmt.Sprint(NextRegrow(in, in.Now)); got != tt.want {
			t.Errorf("%s: the next step is %s, want %s", tt.name, got, tt.want)
		}
		warnings := strings.Join(only(Decide(in).Warnings, func(w string) bool { return strings.Contains(w, "restored fleet") }), "\n")
		if !strings.Contains(warnings, tt.warning) || tt.warning == "" && warnings != "" {
			t.Errorf("%s: it warns %q, want %q", tt.name, warnings, tt.warning)
		}
		if in.Policy.Regrow = 0; fmt.Sprint(NextRegrow(in, in.Now)) != "{[] 0 false}" || warnRegrow(in) != nil {
			t.Errorf("%s: a fleet that was not restored grows", tt.name)
		}
	}
}

func TestRegrowEndsAfterAWeek(t *testing.T) {
	for _, tt := range []struct {
		voters, days int
		want         string
	}{
		{3, 6, "{[h4 h5] 5 false}"},
		{3, 8, "{[] 0 true}"},
		{1, 8, "{[h2 h3] 3 false}"}, // one voter is never enough
	} {
		in := restoredFleet(t, tt.voters, 2).inputs()
		if got := fmt.Sprint(NextRegrow(in, in.Now.AddDate(0, 0, -tt.days))); got != tt.want {
			t.Errorf("%d voters after %d days: the next step is %s, want %s", tt.voters, tt.days, got, tt.want)
		}
	}
}

// The owner's own request waits in each of these situations.
func TestRestoredFleetGrowsAcrossPatchReleases(t *testing.T) {
	for version, grows := range map[string]bool{"3.7.5": true, "3.8.0": false} {
		in := restoredFleet(t, 3, 2, "version h2 "+version, "contains-etcd "+version,
			"mark h4 eligible", "mark h5 eligible", "grow to 5 1s").inputs()
		if d := Decide(in); (d.Plan != nil) != grows {
			t.Errorf("h2 runs etcd %s: %s: %v", version, d.Key(), d.Refusals)
		}
	}
}

func TestRestoredFleetGrowsAtOnce(t *testing.T) {
	slow := []string{"rtt h1 * 300x330ms", "rtt h2 * 300x330ms", "wal_fsync h2 300x40ms", "wal_fsync h3 300x40ms"}
	for _, tt := range []struct {
		name    string
		voters  int
		changes []string
		refusal Code // "" for a plan
	}{
		{"during the cooldown", 1, nil, ""},
		{"with few samples", 1,
			[]string{"rtt h1 * 2x20ms", "wal_fsync h1 2x2ms", "wal_fsync h2 2x2ms", "memory h2 2x6GiB", "memory h3 2x6GiB"}, ""},
		{"slow hosts", 1, slow, ""},
		{"a slow third host", 2, slow, ""},
		{"a failing disk", 1, []string{"wal_fsync h3 300x900ms"}, NoCandidate},
		{"unsafe memory", 1, []string{"memory h3 300x50MiB"}, NoCandidate},
		{"a failing disk after few samples", 1, []string{"wal_fsync h3 3x900ms"}, SamplesMissing},
		{"unsafe memory after few samples", 1, []string{"memory h3 3x50MiB"}, SamplesMissing},
		{"no samples", 1, []string{"unmeasured wal_fsync h3"}, SamplesMissing},
		{"no network", 1, []string{"rtt h1 h3 290x20ms 10xlost"}, PairUnreachable},
		{"a pause", 1, []string{"paused"}, Paused},
	} {
		in := restoredFleet(t, tt.voters, 3-tt.voters,
			slices.Concat(tt.changes, []string{"mark h2 eligible", "mark h3 eligible", "grow to 3 1s"})...).inputs()
		in.Request.Permitted = true
		d := Decide(in)
		refused := slices.ContainsFunc(d.Refusals, func(r Refusal) bool { return r.Code == tt.refusal })
		if (d.Plan != nil) != (tt.refusal == "") || tt.refusal != "" && !refused || !d.MayAct() {
			t.Errorf("%s: %s, want the refusal %q: %v", tt.name, d.Key(), tt.refusal, d.Refusals)
		}
		if d.Plan != nil && strings.Contains(d.Plan.Why, "limit for memory") {
			t.Errorf("%s: the host has enough memory: %s", tt.name, d.Plan.Why)
		}
		if in.Policy.Regrow = 0; Decide(in).Plan != nil {
			t.Errorf("%s: it is planned without a restore too", tt.name)
		}
	}
}

// Otherwise the operation would be undone, and leave two voters.
func TestSlowVoterOfARestoredFleetStays(t *testing.T) {
	slow := []string{"rtt h3 * 300x330ms", "wal_fsync h3 300x40ms", "memory h3 9x1GiB"}
	in := restoredFleet(t, 2, 1, append(slow, "mark h3 eligible", "grow to 3 1s")...).inputs()
	plan := Decide(in).Plan
	if plan == nil {
		t.Fatal(Decide(in).Refusals)
	}
	begun := Begin(in, *plan, 1, "", "")
	soaked := []string{"mark h3 eligible", "growing h3 3", "joined h3 voter 1m",
		"server h3 running unfenced datastore voter", "step soak 1m", "soaked 1m"}
	in = restoredFleet(t, 2, 1, append(slow, soaked...)...).inputs()
	completes := func() bool { s := Decide(in).Step; return s != nil && s.Outcome == Completed }
	if completes() {
		t.Error("the operation of another request completes with an unfit voter")
	}
	if in.Open.Figures = begun.Figures; !completes() {
		t.Errorf("the restore's operation does not complete: %s %v", Decide(in).Key(), Decide(in).Refusals)
	}
}
