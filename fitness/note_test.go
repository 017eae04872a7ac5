package fitness

import "testing"

func TestBrokenProbeRoundTrip(t *testing.T) {
	note := brokenProbeNote("no space left")
	if released := "probe fails: no space left"; note != released {
		t.Errorf("wrote %q, but released programs read %q", note, released)
	}
	for text, want := range map[string]bool{note: true, "no samples": false, "": false} {
		if got := (Reading{Note: text}).HasBrokenProbe(); got != want {
			t.Errorf("%q: %t, want %t", text, got, want)
		}
	}
}
