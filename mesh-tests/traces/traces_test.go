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
	w := testWorld(t, "fleet flavour=k3s", "memory=4GB", "", "")
	w.hosts[0].memory.onServer = 200 // less than is safe
	c := &controller{cluster: newCluster(w), calm: calmRound, verbose: true}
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
		"expect unfit=0%":         "with an unfit voter",
		"expect refused=0%":       "with a refusal",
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

func TestClientWaitsForItsOwnServer(t *testing.T) {
	w := testWorld(t, "", "", "", "disk=hdd")
	var through [3]cost
	for at := range w.end {
		through[at%3].add(w.write(new(w.firstVoters()), at), w.timeout)
	}
	fsync := 1000 * w.hosts[2].disk.mean
	if fast, slow := through[1].mean(), through[2].mean(); fast > 3 || slow < fsync || slow > 3*fsync {
		t.Errorf("a write takes %.1f ms through h2, and %.1f ms through h3, whose fsync takes %.1f ms", fast, slow, fsync)
	}
}

func TestLaptopSleepsAndLeaves(t *testing.T) {
	w := testWorld(t, "", "sleep=8h@2h leave=9h@12h", "sleep=8h@9h", "")
	for at, want := range map[int]int{hour: 0, 3 * hour: 7 * hour, 11 * hour: 0, 12 * hour: commute, 14 * hour: 0, 21*hour - 1: 1, day + 9*hour: hour} {
		if got := w.pauseLeft(0, at); got != want {
			t.Errorf("after %s it is away for another %s, want %s", seconds(at), seconds(got), seconds(want))
		}
	}
	if home, office := w.linkDelay(0, 11*hour), w.linkDelay(0, 14*hour); home > 0.01 || office < 0.05 {
		t.Errorf("its link takes %f s at home and %f s in the office", home, office)
	}
	w.end = 11 * hour
	if got := measure(w, calmRound, false).tally.noQuorum; got != hour {
		t.Errorf("no quorum for %s, want an hour", seconds(got))
	}
}

func TestHindsight(t *testing.T) {
	for _, c := range []struct {
		out, in          string
		chosen, needless bool
	}{
		{"link=lte", "", true, false},
		{"link=lte", "disk=hdd", true, false},
		{"link=lte", "memory=2GB", true, false},
		{"link=lte", "sleep=8h@3h", false, false},
		{"sleep=8h@3h", "link=lte", true, false},
		{"pause=10m/1h", "pause=10m/1h", false, true},
		{"memory=4GB", "link=lte", false, true},
	} {
		w := testWorld(t, "", c.out, "", "", c.in)
		voters := w.bestFixed().voters
		chosen, needless := slices.Equal(voters, []int{1, 2, 3}), w.isNeedless(3, 0, 0)
		if chosen != c.chosen || needless != c.needless {
			t.Errorf("got the voters %v and needless %t, want %+v", voters, needless, c)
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
		"host h2 sleep=8h":    "f.txt:2: sleep:",
		"fleet timeout=1":     "f.txt:2: timeout:",
		"expect in=h9":        "f.txt:2: in:",
		"":                    "f.txt: 3 voters need",
	} {
		if _, err := parseFleet("f.txt", "host h1\n"+line, generated); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", line, err, want)
		}
	}
}
