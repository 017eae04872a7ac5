package membership

import (
	"slices"
	"testing"
)

// The owner reads this before he switches to active, whatever the mode is now.
func TestUnarmed(t *testing.T) {
	f := newFleet(3, 2)
	for _, line := range []string{"server h1 voter", "server h2 voter", "server h4 none", "agent h3 10m", "mark h5 none"} {
		if err := f.apply(line); err != nil {
			t.Fatal(err)
		}
	}
	var hosts []string
	for _, r := range Unarmed(f.inputs()) {
		hosts = append(hosts, r.Subject)
		if r.Next == "" {
			t.Errorf("%s: and what now?", r)
		}
	}
	if want := []string{"h3", "h4"}; !slices.Equal(hosts, want) {
		t.Errorf("cannot be changed: %v, want %v: h5 may not vote", hosts, want)
	}
}
