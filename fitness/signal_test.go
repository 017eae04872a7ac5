package fitness

import (
	"slices"
	"testing"
)

func TestSignalsAreComplete(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range Signals() {
		for _, text := range []string{string(s.Signal), s.Name, s.Column, s.Metric, s.Help, string(s.Judged)} {
			if text == "" {
				t.Errorf("%s: a text is missing: %+v", s.Signal, s)
			}
		}
		if !slices.Contains([]string{"s", "B", "1", "ratio"}, s.Unit) {
			t.Errorf("%s: unit %q is not known", s.Signal, s.Unit)
		}
		if seen[string(s.Signal)] || seen[s.Metric] {
			t.Errorf("%s or its metric is there twice", s.Signal)
		}
		seen[string(s.Signal)], seen[s.Metric] = true, true
		if first := s.Signal == RTT || slices.Contains(HostSignals[:], s.Signal); s.Gates != first {
			t.Errorf("%s: gates %t: see Spec.Gates for which signals may", s.Signal, s.Gates)
		}
		if s.Pair != (s.LimitMetric == "") {
			t.Errorf("%s has the LimitMetric %q: each signal of one host needs one", s.Signal, s.LimitMetric)
		}
		if !s.Gates && !s.Ranks && s.Warning == "" {
			t.Errorf("%s neither gates, ranks nor warns: nobody would see it", s.Signal)
		}
	}
}
