package membership

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

func TestFragmented(t *testing.T) {
	for _, tt := range []struct {
		size, inUse int64
		want        bool
	}{
		{100 << 20, 55 << 20, true},
		{100 << 20, 55<<20 + 1, false},
		{100<<20 - 1, 1 << 20, false},
		{1 << 30, 0, false},
	} {
		if got := Fragmented(tt.size, tt.inUse); got != tt.want {
			t.Errorf("%d of %d bytes in use: got %v", tt.inUse, tt.size, got)
		}
	}
}

func TestDefragUnsafe(t *testing.T) {
	for version, want := range map[string]string{
		"3.3.27": "fixed in 3.4.38", "3.4.37": "fixed in 3.4.38", "3.4.38": "",
		"3.5.0": "fixed in 3.5.23", "3.5.22": "fixed in 3.5.23", "3.5.23": "",
		"3.6.0-rc.1": "fixed in 3.6.5", "3.6.4": "fixed in 3.6.5", "3.6.5": "", "3.7.0": "",
		"": "nobody knows", "3.6": "nobody knows", "\x1b[2J": "nobody knows",
	} {
		if got := DefragUnsafe(version); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", version, got, want)
		}
	}
}

// newFragmented is an active fleet with one standby, in which only h2 is just over the limit.
func newFragmented(voters int) *fleet {
	f := newFleet(voters, 1)
	f.in.Policy.Mode, f.in.Policy.Defrag = Active, true
	for i := range f.in.View.Hosts {
		facts := &f.in.View.Hosts[i].Facts
		facts.Server = &fitness.ServerFacts{Running: true}
		facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: testNow.Add(time.Hour).UnixMicro()}
	}
	for i := range f.in.View.Members {
		f.in.View.Members[i].DBInUse = 56 << 20
	}
	f.member("h2").DBInUse = 55 << 20
	return f
}
