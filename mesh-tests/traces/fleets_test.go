package main

import "testing"

// TestFleets is the short version of make traces: each fleet on generated series, for four hours.
// A fleet with laptops runs until two hours after their first night.
func TestFleets(t *testing.T) {
	worlds, err := options{seeds: 1}.worlds()
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range worlds {
		w.end = 4 * hour
		for _, h := range w.hosts {
			w.end = max(w.end, h.night.from+h.night.length+2*hour)
		}
		if r := measure(w, calmRound, false); len(r.misses) > 0 {
			t.Errorf("%q; to see why: make traces FLEETS=mesh-tests/traces/fleets/%s ONLY=%ds,%s V=1", r.misses, w.name, w.timeout, w.placement)
		}
	}
}
