package membership

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// kept are cases whose inputs and decisions are in testdata/inputs, in the form that people
// keep. `go test -run TestKept -rewrite` rewrites them. If an inputs file changes, files that
// people have may no longer work.
var kept = []struct{ name, script string }{
	{"slow-voter", "rtt h3 * 300x151ms\nzone h1 attic\nlink h5 wifi\nrelayed h5 h1\nclock h1 h2 300x800ms"},
	{"learner", "learner h4\nchanged 1m\nended 2h h5 h3 completed\nmark h2 pinned the only one on the UPS\n" +
		"silent h2 3h\nagent h2 3h\nrtt h2 * 300xlost\nwal_fsync h3 300x30ms\nrtt h4 h1 300x60ms\nwal_fsync h5 99x2ms\n" +
		"alarm NOSPACE h2\nreports h2 memberID:2 alarm:NOSPACE\nrecorded c0\ndowngrade 3.6.0"},
	{"request", "request h2 h5 3s new rack"},
	{"membership-unknown", "error no member served the member list within 2s"},
}

func keptFile(name string) string { return filepath.Join("testdata", "inputs", name) }

func TestKeptInputsAreDecidedAsBefore(t *testing.T) {
	rewrite := flag.Lookup("rewrite").Value.String() == "true" // datadriven defines this flag
	for _, k := range kept {
		f := newFleet(3, 2)
		delete(f.series, reading{"rtt", "h4", "h5"}) // older controllers kept no round trips between standbys
		delete(f.series, reading{"rtt", "h5", "h4"})
		for line := range strings.Lines(k.script) {
			if err := f.apply(line); err != nil {
				t.Fatal(err)
			}
		}
		f.in.Previous = Decide(f.inputs()).Remember()
		var file bytes.Buffer
		if err := WriteInputs(&file, f.inputs()); err != nil {
			t.Fatal(err)
		}
		if rewrite {
			write(t, k.name+".inputs.json", file.Bytes())
		}
		data := read(t, k.name+".inputs.json")
		if diff := cmp.Diff(string(data), file.String()); diff != "" {
			t.Errorf("%s: inputs are written differently now (-kept +now):\n%s", k.name, diff)
		}
		in, err := ReadInputs(data)
		if err != nil {
			t.Errorf("%s: %v", k.name, err)
			continue
		}
		decision, err := json.MarshalIndent(Decide(in), "", " ")
		if err != nil {
			t.Fatal(err)
		}
		decision = append(decision, '\n')
		if rewrite {
			write(t, k.name+".decision.json", decision)
		}
		if diff := cmp.Diff(string(read(t, k.name+".decision.json")), string(decision)); diff != "" {
			t.Errorf("%s: decided differently now (-kept +now):\n%s", k.name, diff)
		}
	}
}

func read(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(keptFile(name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func write(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.MkdirAll(keptFile(""), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(keptFile(name), data, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestReadInputsRefuses(t *testing.T) {
	good := string(read(t, "slow-voter.inputs.json"))
	edit := func(old, new string) string {
		if !strings.Contains(good, old) {
			t.Fatalf("no %q to edit", old)
		}
		return strings.Replace(good, old, new, 1)
	}
	for _, tt := range []struct{ name, file, want string }{
		{"empty", "", "inputs: not JSON: unexpected EOF"},
		{"truncated", good[:len(good)/2], "not JSON: unexpected EOF"},
		{"something else", `[1, 2]`, "found [1, 2]; allowed: keys with values {...}"},
		{"a decision", string(read(t, "slow-voter.decision.json")), `it has no "version"`},
		{"no version", edit(`"version": 1,`, ""), `it has no "version"`},
		{"newer version", edit(`"version": 1,`, `"version": 2, "more": 1,`),
			"found version 2; this build reads version 1: use the build that wrote it"},
		{"version in words", edit(`"version": 1,`, `"version": "one",`), `line 2: version: found "one"; allowed: a whole number`},
		{"half a version", edit(`"version": 1,`, `"version": 1.5,`), "line 2: version: found 1.5; allowed: a whole number"},
		{"another after it", good + "{}", "invalid character '{' after top-level value"},
		{"unknown key", edit(`"mode": "dry-run",`, `"mode": "dry-run",`+"\n"+`"mood": "good",`),
			`line 6: policy.mood: unknown key; known keys here: mode, placement, flavour, target, `},
		{"key in capitals", edit(`"mode":`, `"MODE":`), `line 5: policy.MODE: unknown key; did you mean "mode"?`},
		{"key written twice", edit(`"mode": "dry-run",`, `"mode": "dry-run",`+"\n"+`"mode": "active",`),
			"line 6: policy.mode: key written twice"},
		{"unknown key deep inside", edit(`"responding": true,`, `"responding": true, "ready": true,`),
			"view.members[0].ready: unknown key"},
		{"a word for a number", edit(`"target": 3`, `"target": "three"`), `policy.target: found "three"; allowed: a whole number`},
		{"below zero", edit(`"raft_term": 7`, `"raft_term": -7`),
			"view.members[0].raft_term: found -7; allowed: a whole number, 0 or more"},
		{"no unit", edit(`"period": "3s"`, `"period": "3"`), `policy.period: "3" is not a duration; write a number and a unit`},
		{"a duration as a number", edit(`"period": "3s"`, `"period": 3`), `policy.period: found 3; allowed: text in quotes`},
		{"unknown band", edit(`"band": "under"`, `"band": "good"`),
			`readings[0].band: found "good"; allowed: unknown, under, between or over`},
		{"no figure", edit(`"voter": 0.025`, `"voter": null`), `limit.voter: found null; allowed: a number or "inf"`},
		{"a list for an object", edit(`"policy": {`, `"policy": [], "x": {`), "policy: found []; allowed: keys with values {...}"},
		{"an object for a list", edit(`"readings": [`, `"readings": {}, "x": [`), "readings: found {}; allowed: a list [...]"},
		{"no time", edit(`"now": "2026-03-01T12:00:00Z",`, ""), "inputs: now: missing; allowed: a time such as"},
		{"a mode that is none", edit(`"dry-run"`, `"aktive"`), `line 5: policy.mode: found "aktive"; allowed: dry-run, lead, active`},
		{"no limit", edit(`"wal_fsync": "10ms",`, ``), "policy.limits.wal_fsync: found 0s; allowed: a duration above 0"},
		{"more voters than there can be", edit(`"target": 3`, `"target": 400`), `policy.target: found 400; allowed: a number of voters`},
		{"a signal that is none", edit(`"signal": "rtt"`, `"signal": "rrt"`), `.signal: found "rrt"; allowed: rtt, `},
		{"more than a whole window", edit(`"held": 200`, `"held": 900`), "].held: found 900; allowed: 0 to 200 evaluations"},
		{"a host without a name", edit(`"name": "h1",
    "address"`, `"address"`), "view.hosts[0].name: missing; allowed: the host's name"},
	} {
		_, err := ReadInputs([]byte(tt.file))
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v\nwant %q in it", tt.name, err, tt.want)
		} else if !strings.HasPrefix(err.Error(), "membership: ") {
			t.Errorf("%s: %v does not say who says it", tt.name, err)
		}
	}
}

// A list of {} takes hundreds of times more memory than its text.
func TestReadInputsIsBounded(t *testing.T) {
	for _, tt := range []struct{ file, want string }{
		{string(make([]byte, MaxInputs+1)), "at most 67108864 are allowed"},
		{`{"version":1,"operations":[` + strings.Repeat("{},", 1_000_000) + `{}]}`,
			"found 1000002 objects {...} in 3000031 bytes; allowed: one for each 24 bytes"},
		{`{"version":1,"operations":[` + strings.Repeat(`{"id":"o","outcome":"undone"},`, maxOperations+1) + `{}]}`,
			"operations[2000]: too many; at most 2000 are allowed"},
		{`{"version":1,"view":{"hosts":[` + strings.Repeat(`{"name":"one-of-too-many-hosts"},`, maxHosts+1) + `{}]}}`,
			"hosts[2000]: too many; at most 2000 are allowed"},
	} {
		if _, err := ReadInputs([]byte(tt.file)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.80v, want %s", err, tt.want)
		}
	}
}

// Inputs that can be read can be decided, and writing and reading them again changes nothing.
func FuzzReadInputs(f *testing.F) {
	for _, k := range kept {
		f.Add(read(f, k.name+".inputs.json"))
	}
	f.Add([]byte(`{"version":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		in, err := ReadInputs(data)
		if err != nil {
			return
		}
		var file bytes.Buffer
		if err := WriteInputs(&file, in); err != nil {
			t.Skip(err) // a year after 9999 can be read but not written
		}
		again, err := ReadInputs(file.Bytes())
		if err != nil {
			t.Fatalf("%v in\n%s", err, &file)
		}
		if a, b := Decide(in), Decide(again); a.String() != b.String() {
			t.Errorf("decided\n%s\nand after a round trip\n%s", a, b)
		}
	})
}
