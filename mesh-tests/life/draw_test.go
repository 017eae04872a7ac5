package life

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

var everything = Scope{Setups: setupNames(), Cores: 4}

func TestDrawnPlans(t *testing.T) {
	all := NewCoverage()
	for seed := range uint64(300) {
		steps := 1 + int(seed%30)
		p := Draw(seed, steps, everything, all)
		if again := Draw(seed, steps, everything, all); again.String() != p.String() {
			t.Fatalf("seed %d gives\n%s\nand then\n%s", seed, p, again)
		}
		if read, err := Parse("drawn", p.String()); err != nil || !read.Drawn || read.String() != p.String() || len(p.Steps) != steps {
			t.Fatalf("seed %d, %d steps: %v\n%s", seed, steps, err, p)
		}
		if last := p.Steps[steps-1].Kind; last != "restart" && last != findSetup(p.Fleet.Setup).firstStep {
			t.Errorf("seed %d ends without a restart:\n%s", seed, p)
		}
		away, sinceRestart := false, 0
		for _, s := range p.Steps {
			if away && !findKind(s.Kind).is(whileAway) {
				t.Errorf("seed %d has %s while a host is off:\n%s", seed, s, p)
			}
			if !findSetup(p.Fleet.Setup).has(findKind(s.Kind).only) {
				t.Errorf("seed %d has %s, which its set-up lacks:\n%s", seed, s, p)
			}
			away = s.Kind == "switch-off" || away && s.Kind != "switch-on"
			if sinceRestart++; s.Kind == "restart" {
				sinceRestart = 0
			}
			if sinceRestart > maxBetweenRestarts+maxAway+3 {
				t.Errorf("seed %d goes on without a restart:\n%s", seed, p)
			}
		}
		all.Add(p)
	}
	if text := all.String(); strings.Contains(text, "never tried") || len(all.setups) != len(setups) {
		t.Errorf("%s; set-ups: %v", text, all.setups)
	}
}

func TestAReleaseGetsOnlyStepsThatItHas(t *testing.T) {
	all := NewCoverage()
	for seed := range uint64(40) {
		all.Add(Draw(seed, 20, Scope{Setups: setupNames(), Release: "b39428a9", Cores: 4}, all))
	}
	if got := all.String(); !strings.Contains(got, "never tried: slow-voter, crashing-voter, clock, weeks\n") {
		t.Error(got)
	}
}

func TestDrawnFleetsFitTheCores(t *testing.T) {
	for _, tt := range []struct {
		setup        string
		cores, hosts int
	}{
		{"etcd", 1, 4}, {"etcd", 2, 5}, {"etcd", 3, 6}, {"etcd", 64, 6},
		{"k3s", 1, 4}, {"k3s", 2, 4}, {"docker", 2, 4}, {"apiserver", 2, 4}, {"k3s", 3, 5}, {"k3s", 4, 6},
	} {
		largest := 0
		for seed := range uint64(100) {
			largest = max(largest, Draw(seed, 1, Scope{Setups: []string{tt.setup}, Cores: tt.cores}, NewCoverage()).Fleet.hosts())
		}
		if largest != tt.hosts {
			t.Errorf("%+v: the largest fleet has %d hosts", tt, largest)
		}
	}
}

func TestDrawPrefersUntriedPairs(t *testing.T) {
	guided, blind := NewCoverage(), NewCoverage()
	for seed := range uint64(100) { // enough that blind draws repeat pairs
		guided.Add(Draw(seed, 20, everything, guided))
		blind.Add(Draw(seed, 20, everything, NewCoverage()))
	}
	if len(guided.pairs) < len(blind.pairs)*11/10 {
		t.Errorf("with the earlier lives %s, and without them %s", guided, blind)
	}
}

func TestCoverage(t *testing.T) {
	p, err := Parse("a.life", "fleet etcd\npause\ndefrag; at report 1: ctrl-c\npause\ndefrag")
	if err != nil {
		t.Fatal(err)
	}
	c := NewCoverage()
	c.Add(p)
	if got := c.String(); !strings.HasPrefix(got, "3 of ") || !strings.Contains(got, "never tried: mode, mark, api, lead") {
		t.Error(got)
	}
	if got := c.String(); !strings.Contains(got, "\nlives: etcd 1, endpoint 0") || !strings.Contains(got, "\n4 steps: mode 0, pause 2") {
		t.Error(got)
	}
}

func TestSelectSetups(t *testing.T) {
	for list, want := range map[string]string{
		"":          "[etcd endpoint released apiserver k3s quickstart released-k3s docker] <nil>",
		"k3s, etcd": "[k3s etcd] <nil>",
		"k0s":       `[] there is no set-up "k0s"`,
		"adopted":   "[] the set-up adopted needs a real K3s",
	} {
		if got := fmt.Sprintln(SelectSetups(list, false)); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s, want %s", list, got, want)
		}
	}
}

func TestKindsHaveDistinctNames(t *testing.T) {
	all := slices.Sorted(slices.Values(append(kindNames(), interruptions...)))
	if len(slices.Compact(slices.Clone(all))) != len(all) {
		t.Error(all)
	}
}
