package main

import (
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"suffrage/membership"
)

var generated = newLibrary("")

// testWorld has hosts h1, h2 and so on with the given keys, and lasts two hours.
func testWorld(t *testing.T, more string, hosts ...string) *world {
	t.Helper()
	text := ""
	for i, keys := range hosts {
		text += "host h" + string(rune('1'+i)) + " " + keys + "\n"
	}
	f, err := parseFleet("test.txt", text+more, generated)
	if err != nil {
		t.Fatal(err)
	}
	return newWorld(f, 1, membership.PlaceBest, 1, 2*hour)
}

func TestSwapIsMeasured(t *testing.T) {
	for _, flavour := range []string{"", "fleet flavour=k3s\n"} {
		w := testWorld(t, flavour+"expect in=h4 out=h1 within=30m swaps=1", "disk=hdd", "", "", "")
		r := measure(w, calmRound, true)
		if len(r.misses) > 0 || r.needless != 0 || r.right < 3*window || r.moved.all.mean() > 15 || r.unmoved.all.mean() < 45 || r.fixed.all.mean() > 3 {
			t.Errorf("%+v", r)
		}
		if again := measure(w, calmRound, true); !reflect.DeepEqual(r, again) {
			t.Error("the same seed gave another result")
		}
	}
}

func TestRegrade(t *testing.T) {
	c := &controller{cluster: newCluster(testWorld(t, "fleet flavour=k3s regrade_headroom=1536", "memory=4GB", "", "")), calm: calmRound, verbose: true}
	if _, err := c.run(); err != nil || len(c.operations) != 1 || c.operations[0].Failed() || !c.nodes[0].server.Stepped {
		t.Errorf("h1 did not become etcd-only: %v\n%s", err, &c.log)
	}
}

func TestMissesFail(t *testing.T) {
	for expect, want := range map[string]string{
		"expect out=h2":           "wrong voters or leader",
		"expect out=h1 within=5m": "expected within 5m",
		"expect messages=0":       "messages to the owner: 1, expected at most 0",
		"expect swaps=0":          "swaps: 1, expected at most 0",
		"":                        "1 of 1 (0 allowed): a fixed choice is clearly better",
	} {
		r := measure(testWorld(t, expect, "disk=hdd", "", "", ""), calmRound, false)
		r.moved = r.unmoved
		results := make(chan result, 1)
		results <- r
		var out strings.Builder
		if report(&out, []chan result{results}) || !strings.Contains(out.String(), want) {
			t.Errorf("want a failure with %q, got:\n%s", want, &out)
		}
	}
}

func TestAbsentLeaderStallsUntilElection(t *testing.T) {
	w := testWorld(t, "", "pause=10m/1h", "", "")
	w.timeout = 5
	if got := w.replay(w.firstVoters(), false).all; got.stalls != 5 || got.mean() > 3 {
		t.Errorf("stalled for %d s with a mean of %.1f ms, want 5 s and under 3 ms", got.stalls, got.mean())
	}
}

func TestHindsight(t *testing.T) {
	for _, c := range []struct {
		out, in           string
		allowed, needless bool
	}{
		{"link=lte", "", true, false},
		{"link=lte", "link=lte", true, true},
		{"link=lte", "disk=hdd", false, false},
		{"disk=hdd", "disk=zfs-hdd", true, false},
		{"disk=hdd", "memory=2GB", false, false},
		{"disk=hdd memory=2GB", "memory=2GB", true, false},
		{"pause=10m/1h", "pause=10m/1h", false, true},
		{"memory=4GB", "", true, true},
	} {
		w := testWorld(t, "", c.out, "", "", c.in)
		allowed, needless := w.findMisses().allowSwap(3, 0, []int{1, 2, 3}), w.isNeedless(3, 0, 0)
		if allowed != c.allowed || needless != c.needless {
			t.Errorf("got allowed %t and needless %t, want %+v", allowed, needless, c)
		}
	}
}

func TestReusedReadingsAreExact(t *testing.T) {
	w := testWorld(t, "", "pause=30s/40m", "link=wifi-near", "")
	reused, fresh := newCluster(w), newCluster(w)
	for now := 21; now < w.end; now += 21 {
		for _, p := range fresh.probes {
			p.constantAt = 0
		}
		reused.runAgents(now)
		fresh.runAgents(now)
		if !reflect.DeepEqual(reused.readings(now), fresh.readings(now)) {
			t.Fatalf("the readings differ after %d s", now)
		}
	}
}

func TestRecordedSeries(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"rtt-good.txt": "5\n-1\n-1\n10\n", "rtt-bad.txt": "5\nNaN\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p, err := newLibrary(dir).link("good")
	if err != nil || !slices.EqualFunc(p.values, []float64{0.005, 1.22, 0.22, 0.01}, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 }) {
		t.Errorf("got %v, %v", p, err)
	}
	if _, err := newLibrary(dir).link("bad"); err == nil || !strings.Contains(err.Error(), "rtt-bad.txt:2:") {
		t.Errorf("got %v, want the file and the line", err)
	}
}

func TestFleetErrors(t *testing.T) {
	for line, want := range map[string]string{
		"hots h2":             "f.txt:2: hots:",
		"host h1":             "f.txt:2: host:",
		"host h2 link=modem":  "f.txt:2: link:",
		"host h2 pause=1h/1m": "f.txt:2: pause:",
		"fleet timeout=1":     "f.txt:2: timeout:",
		"expect in=h9":        "f.txt:2: in:",
		"":                    "f.txt: 3 voters need",
	} {
		if _, err := parseFleet("f.txt", "host h1\n"+line, generated); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", line, err, want)
		}
	}
}
