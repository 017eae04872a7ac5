package membership_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// newLAN returns a healthy fleet whose writes should take less than a millisecond, after these lines of a script.
func newLAN(t *testing.T, script string) *membership.Fleet {
	t.Helper()
	f := membership.NewFleet(3, 2)
	var lan string
	for _, h := range f.In().View.Hosts {
		lan += fmt.Sprintf("rtt %s * 300x200us; wal_fsync %[1]s 300x300us; backend_commit %[1]s 300x500us; ", h.Name)
	}
	for line := range strings.SplitSeq(lan+"reads * 40x1ms; "+script, ";") {
		if err := f.Apply(line); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

// readAllViews adds the views without advice to those of readEverywhere, each on one line.
func readAllViews(t *testing.T, in membership.Inputs) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for name, r := range readEverywhere(t, in) {
		texts[name] = oneLine(r.text)
	}

	state := fleet.State{Inputs: in, Decision: membership.Decide(in)}
	state.FinishAdvice()
	for name, print := range map[string]func(*bytes.Buffer){
		"plan":                  func(b *bytes.Buffer) { view.PrintPlan(b, state, in.Now) },
		"explain":               func(b *bytes.Buffer) { view.Explain(state, "h3").Print(b) },
		"the preview of active": func(b *bytes.Buffer) { view.PrintActivePreview(b, in, "") },
		"replay":                func(b *bytes.Buffer) { b.WriteString(state.Decision.String()) },
		"JSON": func(b *bytes.Buffer) {
			if err := json.NewEncoder(b).Encode(view.NewStatus(settings.Settings{}, state)); err != nil {
				t.Fatal(err)
			}
		},
	} {
		var b bytes.Buffer
		print(&b)
		texts[name] = oneLine(b.String())
	}
	return texts
}

func hasAllClear(text string) bool {
	text = strings.ToLower(text)
	return strings.Contains(text, "nothing needs doing") || strings.Contains(text, "need not do anything") ||
		strings.Contains(text, "nothing that you should do")
}

func TestNoViewGivesTheAllClearWhileReadsAreSlow(t *testing.T) {
	healthy := readAllViews(t, newLAN(t, "reads * 40x1ms").Inputs())
	for _, name := range []string{status, "the web UI", "plan", "the preview of active", "replay"} {
		if !hasAllClear(healthy[name]) {
			t.Errorf("%s gives a healthy fleet no all-clear, so this test would not see one: %s", name, healthy[name])
		}
	}

	for _, script := range []string{
		"reads h3 40x210ms",
		"reads * 40x100ms; reads h3 40x210ms",
		"reads * 40x100ms; reads h3 40x210ms; wal_fsync h2 300x30ms", // the quorum does not need that disk
	} {
		in := newLAN(t, script).Inputs()
		for name, text := range readAllViews(t, in) {
			wants := []string{"h3", "210 ms", "found no cause"}
			switch name {
			case "the log":
				wants = []string{`"level":"WARN"`, `"subject":"h3","read_seconds":0.21`, "no cause was found"}
			case "JSON":
				wants = []string{`{"host":"h3","read":0.21,`, `"slow":true`}
			case "replay":
				wants = wants[:2]
			}
			for _, want := range wants {
				if !strings.Contains(text, want) {
					t.Errorf("%s: %s lacks %q: %s", script, name, want, text)
				}
			}
			if hasAllClear(text) || strings.Contains(text, "A write takes") {
				t.Errorf("%s: %s gives the all-clear, or the predicted time: %s", script, name, text)
			}
		}
	}
}

func TestSlowReadsMoveNothingAndReplay(t *testing.T) {
	f := newLAN(t, "reads * 40x2s")
	f.In().Policy.Mode, f.In().Policy.Placement = membership.Active, membership.PlaceBest
	in := f.Inputs()
	d := membership.Decide(in)
	if len(d.SlowReads()) != 3 || d.Kind != membership.Steady || d.LeaderKey() != "" || d.FitVoters != 3 {
		t.Errorf("want three slow reads, and no move: %s", d)
	}

	var recorded bytes.Buffer
	if err := membership.WriteInputs(&recorded, in); err != nil {
		t.Fatal(err)
	}
	again, err := membership.ReadInputs(recorded.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	if replayed := membership.Decide(again); !reflect.DeepEqual(replayed.Reads, d.Reads) || replayed.String() != d.String() {
		t.Errorf("replayed:\n%s\nwant:\n%s", replayed, d)
	}
}

func TestSlowReadsAreToldByTheirCause(t *testing.T) {
	pauses := func(f *membership.Fleet) {
		f.Host("h3").Facts.Symptoms = &fitness.Symptoms{Paused: 0.4, LongestPause: fitness.Duration(400 * time.Millisecond)}
	}
	for _, c := range []struct {
		name, script string
		change       func(*membership.Fleet)
	}{
		{"its disk is slow", "reads h3 40x900ms; wal_fsync h3 300x30ms; mark h3 pinned", nil},
		{"the leader lacks CPU", "reads * 40x900ms; cpu_pressure h1 300x90%", nil},
		{"both followers lack CPU", "reads * 40x900ms; cpu_pressure h2 300x90%; cpu_pressure h3 300x90%", nil},
		{"its etcd pauses", "reads h3 40x900ms", pauses},
	} {
		f := newLAN(t, c.script)
		if c.change != nil {
			c.change(f)
		}
		views := readAllViews(t, f.Inputs())
		for name, text := range views {
			if hasAllClear(text) || strings.Contains(text, "no cause") {
				t.Errorf("%s: %s gives the all-clear, or knows no cause: %s", c.name, name, text)
			}
		}
		if text := views[status]; strings.Count(text, "900 ms") != 1 || strings.Contains(text, "A write takes") {
			t.Errorf("%s: status must have the measured time once, and no prediction: %s", c.name, text)
		}
	}
}

func TestReadsRaiseNoFalseAlarm(t *testing.T) {
	const pi = "wal_fsync h1 298x4ms 2x9ms; wal_fsync h2 298x4ms 2x9ms; wal_fsync h3 298x4ms 2x9ms; " +
		"backend_commit h1 300x20ms; backend_commit h2 300x20ms; backend_commit h3 300x20ms; "
	for name, script := range map[string]string{
		"a quick LAN, with reads of twenty times the model": "reads * 40x15ms",
		"a Raspberry Pi":                          pi + "reads * 9x40ms 1x1s 9x40ms 1x1s 9x40ms 1x1s 9x40ms 1x1s",
		"distant voters":                          "rtt h1 * 300x45ms; rtt h2 * 300x45ms; reads * 40x110ms",
		"Wi-Fi with a good median":                "rtt h3 * 240x3ms 40x90ms 20x3ms; reads h3 40x60ms",
		"a starved leader, which the model knows": "stall h1 150x0s 150x300ms; reads * 40x200ms",
		"a job has just ended":                    "stall h1 220x0s 50x300ms 30x0s; reads * 34x200ms 6x1ms",
		"an election":                             "reads * 37x1ms 3x5s",
		"a defragmentation":                       "reads h3 20x1ms 20x5s",
		"a slow link has just recovered":          "rtt h3 * 260x300ms 40x200us; reads h3 32x310ms 8x1ms",
		"a distant leader has just left":          "rtt h1 * 300x45ms; reads * 40x95ms; leader h2",
		"the near follower is down":               "rtt h3 * 300x45ms; reads h1 40x50ms; silent h2",
		"a swap has emptied the windows":          "rtt h1 * 30x200us; rtt h2 * 30x200us; reads * 35x400ms 5x1ms",
		"the agent has just started":              "reads * 39x1s",
		"the agent is silent":                     "reads h3 40x1s; agent h3",
	} {
		in := newLAN(t, script).Inputs()
		d := membership.Decide(in)
		if slow := d.SlowReads(); len(slow) > 0 || len(diagnosis.FindUnexplainedReads(in, d)) > 0 {
			t.Errorf("%s: %+v", name, slow)
		}
	}
}
