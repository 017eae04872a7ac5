package cause

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/catalog"
	"suffrage/internal/rules/drastic/drastictest"
	"suffrage/internal/rules/incident"
)

// drasticStep is a trouble for which a drastic step is right, if nothing else is wrong.
type drasticStep struct {
	cause Cause
	// words are a part of the step.
	words string
	// add gives the server that trouble.
	add func(e *Evidence, v *Voter)
}

// listDrasticSteps returns each repair of the catalog, and the reset.
func listDrasticSteps() []drasticStep {
	steps := []drasticStep{{NoQuorum, "Reset the cluster", loseQuorum}}
	for _, row := range catalog.Table {
		for _, repair := range row.Repairs {
			words := repair.Step("HOST").Plain()
			words = words[strings.LastIndex(words, " ")-8:]

			steps = append(steps, drasticStep{Cause(row.Name), words, func(e *Evidence, _ *Voter) {
				keepExiting(e, Cause(row.Name), 5*time.Minute)
				e.Server.SQLite, e.Server.External = nil, ""
				if repair.For == catalog.SQLite {
					e.Server.SQLite = &SQLite{}
				}
			}})
		}
	}
	return steps
}

func loseQuorum(_ *Evidence, v *Voter) {
	peers := []Peer{{Name: "p1", Contact: OutOfReach}, {Name: "p2", Contact: OutOfReach}}
	v.Silent, v.Unready = true, &Unready{For: MillisOf(time.Hour), IsLeaderless: true, HasKeys: true, Voters: 3, Peers: peers}
}

func keepExiting(e *Evidence, c Cause, lasted time.Duration) {
	s := e.Server
	s.Unit, s.LastError, s.LastCause, s.LastErrorAt = &Unit{IsActive: true}, "bad page", c, s.Now
	exits := incident.Incident{Kind: incident.Exit, Cause: incident.Cause(c), Time: s.Now.Add(-lasted), Until: s.Now}
	e.Past.Incidents = append(e.Past.Incidents, exits)
}

// addTo returns a copy of a situation in which the measuring host has the trouble too.
func (step drasticStep) addTo(e Evidence) Evidence {
	e.Voters = slices.Clone(e.Voters)
	v := &e.Voters[max(slices.IndexFunc(e.Voters, Voter.IsHere), 0)]

	server, past := healthyServer(), &incident.Past{}
	if e.Server != nil {
		*server = *e.Server
	}
	if e.Past != nil {
		past.Incidents = slices.Clone(e.Past.Incidents)
	}
	server.Name, server.CanJoin = v.Name, true
	e.Server, e.Past = server, past

	step.add(&e, v)
	return e
}

// isGentler reports whether the owner can end another finding without a loss, and the step may then not be needed or be harmful.
func (step drasticStep) isGentler(other Finding, host string) bool {
	switch other.Cause {
	case step.cause, Unknown, NotReady, Clients, LargeDatabase:
		return false
	case Down, Restarts: // on the same host, these are the effect
		return other.Host != host
	case SlowDisk, DiskStalls, SlowLink, LossyLink, Processor: // these damage no file, but peers can look gone
		return step.cause == NoQuorum
	}
	return true
}

// listShown returns the drastic steps of all findings.
func listShown(found []Finding) (shown string) {
	for _, f := range found {
		_, steps := f.Next.SplitDrastic()
		for _, step := range steps {
			shown += step.Plain() + " "
		}
	}
	return shown
}

// takeDrasticStepsThrough adds the trouble of each drastic step to a situation. The step must show unless a gentler cause does.
// The tables of this package call it for each of their rows.
func takeDrasticStepsThrough(t *testing.T, why string, situation Evidence) {
	t.Helper()
	for _, step := range listDrasticSteps() {
		e := step.addTo(situation)
		found := Find(e)

		hasGentler := slices.ContainsFunc(found, func(f Finding) bool { return step.isGentler(f, e.Server.Name) })
		if shown := listShown(found); hasGentler && shown != "" || !hasGentler && !strings.Contains(shown, step.words) {
			t.Errorf("%s, and %s: beside %s, the drastic steps are %q", why, step.cause, brief(found), shown)
		}

		// The agents' records and notifications take the summary and the evidence as they are.
		for _, f := range slices.Concat(found, Find(situation)) {
			if words := drastictest.FindUnmarked(advice.Textf("%s %s %s", f.Summary, f.Evidence, f.Next)); words != "" {
				t.Errorf("%s, and %s: %q lacks its risk in %+v", why, step.cause, words, f)
			}
		}
	}
}

func TestNoDrasticStepStandsBesideAGentlerCause(t *testing.T) {
	files, err := filepath.Glob("testdata/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no recordings: %v", err)
	}

	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var recorded struct{ Evidence Evidence }
		if err := json.Unmarshal(content, &recorded); err != nil {
			t.Fatal(err)
		}

		if shown := listShown(Find(recorded.Evidence)); shown != "" {
			t.Errorf("%s needs no drastic step: %s", file, shown)
		}
		takeDrasticStepsThrough(t, file, recorded.Evidence)
	}
}

func TestADrasticStepNeedsItsEvidence(t *testing.T) {
	var e Evidence
	var v *Voter
	damaged := func(lasted time.Duration) { keepExiting(&e, "damaged-data", lasted) }
	peers := func(contacts ...Contact) {
		loseQuorum(&e, v)
		v.Unready.Peers[0].Contact, v.Unready.Peers[1].Contact = contacts[0], contacts[1]
	}
	const runAgain, setServer = "If K3s keeps failing after that", "first give h1's K3s the settings server and token"

	for _, test := range []struct {
		why string
		// shown is the start of the drastic steps, and words are a part of the gentle ones.
		shown, words string
		change       func()
	}{
		{"damage that lasts", "The repair can lose data, so first stop K3s", "disk errors", func() { damaged(time.Minute) }},
		{"one exit", "", runAgain, func() { damaged(0) }},
		{"the next start is loading", "", runAgain, func() {
			damaged(0)
			e.Server.Unit.IsRunning, e.Server.Starting, v.Silent, v.Unready = true, 90_000, true, &Unready{For: 50_000, IsLoading: true}
		}},
		{"a start gets further than those before", "", runAgain, func() {
			damaged(time.Hour)
			e.Server.Unit.IsRunning, e.Server.Now = true, e.Server.Now.Add(2*time.Minute)
			v.Silent, v.Unready = true, &Unready{For: 50_000, IsLoading: true}
		}},
		{"a crash loop in a container", "The repair", "", func() { damaged(0); e.Past, e.Server.Unit.Restarts = nil, 6 }},
		{"K3s has worked since", "", "", func() { damaged(time.Hour); e.Server.Unit.IsRunning, e.Server.LastCause = true, "" }},
		{"the disk has errors", "", runAgain, func() {
			damaged(time.Hour)
			e.Past.Incidents = append(e.Past.Incidents, incident.Incident{Kind: incident.DiskError, Cause: "disk-fails", Until: e.Server.Now})
		}},
		{"an external database", "", "disk errors", func() { damaged(time.Hour); e.Server.External = "MySQL" }},
		{"it would found a cluster", "", setServer, func() { keepExiting(&e, "not-a-member", time.Hour); e.Server.CanJoin = false }},
		{"it may be the only server", "The repair", setServer, func() { damaged(time.Hour); e.Server.CanJoin = false }},

		{"both peers are gone", "Reset the cluster only if", "Bring p1 and p2 back", func() { peers(OutOfReach, OutOfReach) }},
		{"they may be rebooting", "", "Bring p1 and p2 back", func() { peers(OutOfReach, OutOfReach); v.Unready.For = 50_000 }},
		{"K3s has waited for long", "Reset", "", func() { peers(OutOfReach, OutOfReach); v.Unready.For, e.Server.Starting = 50_000, 700_000 }},
		{"this server is empty", "", "", func() { peers(OutOfReach, OutOfReach); v.Unready.HasKeys = false }},
		{"one host is up", "", "Start K3s on p2", func() { peers(OutOfReach, Refuses) }},
		{"one peer rejects it", "", "CA certificates on p2", func() { peers(OutOfReach, Rejects) }},
	} {
		e = Evidence{Period: 50_000, Unit: "k3s", Server: healthyServer(), Past: &incident.Past{}, Voters: []Voter{{Name: "h1", Load: &Load{}}}}
		v, e.Server.CanJoin = &e.Voters[0], true
		test.change()

		found := Find(e)
		var gentle string
		for _, f := range found {
			steps, _ := f.Next.SplitDrastic()
			gentle += steps.Plain()
		}

		shown := listShown(found)
		if !strings.HasPrefix(shown, test.shown) || test.shown == "" && shown != "" || !strings.Contains(gentle, test.words) {
			t.Errorf("%s: the gentle steps are %q, and the drastic ones %q", test.why, gentle, shown)
		}
		if !e.Server.CanJoin && strings.Contains(shown, "empty datastore") {
			t.Errorf("%s: K3s would found a second cluster after %q", test.why, shown)
		}
	}
}
