package address

import (
	"testing"
	"time"

	"suffrage/fitness"
)

// Who has the address does not depend on the clocks of the hosts: the record's times are an hour off.
func TestLooker(t *testing.T) {
	begin := time.Date(2026, 12, 24, 10, 0, 0, 0, time.UTC)
	for _, off := range []time.Duration{-time.Hour, time.Hour} {
		var l Looker
		for _, look := range []struct {
			why      string
			at       time.Duration
			revision int64
			gone     bool
			want     string
		}{
			{"one look cannot tell", 0, 10, false, "?"},
			{"nothing was written yet", time.Second / 2, 10, false, "?"},
			{"it was renewed", time.Second, 11, false, "h1"},
			{"it may be slow", 7 * time.Second, 11, false, "h1"},
			{"it is silent", 8 * time.Second, 11, false, ""},
			{"after an hour, it was renewed at some time", time.Hour, 900, false, "?"},
			{"it is silent since", time.Hour + 7*time.Second, 900, false, ""},
			{"it renews again", time.Hour + 8*time.Second, 901, false, "h1"},
			{"it gave the address away", time.Hour + 9*time.Second, 902, true, ""},
		} {
			now := begin.Add(look.at)
			r := Record{Host: "h1", Gone: look.gone, Since: begin.Add(off), Renewed: now.Add(off), Wait: fitness.Duration(7 * time.Second)}
			s, known := l.Look(Seen{Record: r, Revision: look.revision}, now)
			got := s.Host
			if !known {
				got = "?"
			}
			if got != look.want {
				t.Errorf("clock off by %v, %s: %q, want %q", off, look.why, got, look.want)
			}
		}
	}
	var l Looker
	if s, known := l.Look(Seen{}, begin); s.Host != "" || !known {
		t.Errorf("no host has begun yet: %v, %v", s, known)
	}
	quiet := Seen{Record: Record{Host: "h1", Wait: forever, QuietWait: fitness.Duration(7 * time.Second)}, Revision: 5}
	if s, known := l.Look(quiet, begin); s.Host != "h1" || !known {
		t.Errorf("a quiet record with a heartbeat: %v, %v", s, known)
	}
	quiet.Silent = true
	if s, known := l.Look(quiet, begin.Add(time.Second)); known {
		t.Errorf("its heartbeat is missing: %v", s)
	}
	if s, known := l.Look(quiet, begin.Add(7*time.Second)); s.Host != "" || !known {
		t.Errorf("its heartbeat stays away: %v, %v", s, known)
	}
}
