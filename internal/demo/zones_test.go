package demo

import (
	"strings"
	"testing"
)

func TestEachSlowVoterHasAStandbyInItsZone(t *testing.T) {
	for _, tt := range []struct {
		hosts      int
		slow, want string
	}{
		{5, "h3", "abcca"}, {5, "", "abcca"}, {5, "h2", "abcbc"}, {5, "h1 h2", "abcab"}, {4, "h1", "abca"}, {3, "h2", "abc"},
		{6, "h1 h2 h3", "abccab"},
	} {
		f := &Fleet{Hosts: hosts(1, "")[:tt.hosts]}
		f.standByFor(func(voter string) bool { return strings.Contains(tt.slow, voter) })
		got := ""
		for _, h := range f.Hosts {
			got += strings.TrimPrefix(h.Zone, "zone-")
		}
		if got != tt.want {
			t.Errorf("%d hosts, of which %q are slow: got the zones %s, want %s", tt.hosts, tt.slow, got, tt.want)
		}
	}
}
