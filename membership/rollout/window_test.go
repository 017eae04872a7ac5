package rollout

import (
	"testing"
	"time"
)

func TestWindow(t *testing.T) {
	at := func(s string) time.Time { // 2026-03-01 was a Sunday
		t.Helper()
		out, err := time.Parse("2006-01-02 15:04", s)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	for _, tt := range []struct{ window, now, until string }{
		{"Sun 03:00-05:00", "2026-03-01 03:00", "2026-03-01 05:00"},
		{"sun 03:00-05:00", "2026-03-01 04:59", "2026-03-01 05:00"},
		{"Sun 03:00-05:00", "2026-03-01 05:00", ""},
		{"Sun 03:00-05:00", "2026-03-02 04:00", ""},
		{"Sat,Sun 22:00-02:00", "2026-03-02 01:00", "2026-03-02 02:00"},
		{"Sat,Sun 22:00-02:00", "2026-02-28 01:00", ""},
		{"03:00-05:00", "2026-03-04 03:30", "2026-03-04 05:00"},
		{"Mon-Fri 22:00-02:00", "2026-03-07 01:00", "2026-03-07 02:00"},
		{"Mon-Fri 22:00-02:00", "2026-03-02 01:00", ""},
		{"Wed,Fri-Mon 03:00-05:00", "2026-03-01 03:00", "2026-03-01 05:00"},
		{"Wed,Fri-Mon 03:00-05:00", "2026-03-03 03:00", ""},
		{"Wed,Fri-Mon 03:00-05:00", "2026-03-04 03:00", "2026-03-04 05:00"},
		{"Sun-Sat 00:01-00:00", "2026-03-04 00:01", "2026-03-05 00:00"},
	} {
		w, err := ParseWindow(tt.window)
		if err != nil {
			t.Fatal(err)
		}
		until, open := w.Open(at(tt.now))
		if open != (tt.until != "") || open && !until.Equal(at(tt.until)) {
			t.Errorf("%s at %s: open %v until %v", tt.window, tt.now, open, until)
		}
	}
	for _, bad := range []string{"", "Sun", "Sunday 03:00-05:00", "Sun 3-5",
		"Sun 03:00", "Sun 03:00-03:00", "Sun 03:00-24:00", "Sun 03:00 - 05:00",
		"Mon- 03:00-05:00", "Mon-Wed-Fri 03:00-05:00", "Mon,,Tue 03:00-05:00"} {
		if _, err := ParseWindow(bad); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
}
