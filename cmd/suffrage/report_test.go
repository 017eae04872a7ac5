package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
	"suffrage/membership/control"
)

// Destinations get from the controller's timeline into the report. The lines that older versions
// read have none.
func TestReportShowsPlacement(t *testing.T) {
	dir := t.TempDir()
	timeline := control.Timeline{Dir: dir, MaxBytes: 256 << 20}
	in := pagetest.Fleet{}.Look(time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)).Inputs
	way := membership.Destination{Voters: []string{"h1", "h4", "h5"}, Swaps: []membership.Exchange{{Out: "h3", In: "h4"}, {Out: "h2", In: "h5"}},
		Before: membership.WriteCost{Write: 0.313}, After: membership.WriteCost{Write: 0.002}, Takes: fitness.Duration(20 * time.Minute)}
	rest := way
	rest.Swaps = way.Swaps[1:]
	for _, d := range []membership.Decision{{WithBest: &way}, {Destination: &way}, {Destination: &rest}, {Shared: []fitness.Signal{fitness.WALFsync}}, {}} {
		d.Kind, d.Mode = membership.Steady, membership.DryRun
		if err := timeline.Note(in, d); err != nil {
			t.Fatal(err)
		}
		in.Now = in.Now.Add(20 * time.Second)
	}
	check := func(code int, wants ...string) {
		t.Helper()
		var out bytes.Buffer
		got := run(t.Context(), []string{"report", "--from", "2026-03-03", "--to", "2026-03-04", dir}, &out, &out)
		for _, want := range wants {
			if got != code || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
				t.Errorf("exit %d; want %d and %q in\n%s", got, code, want, &out)
			}
		}
	}
	check(exitOK, "Yes, with placement best. → sudo suffrage mode active --placement best", "a write would take 2.00 ms instead of 313 ms",
		"With placement limits The voters would have become h1, h4, h5. That takes about 20 min: swap h3 → h4, h2 → h5.",
		"For 20 s the voters missed the limit for syncs of the disk")
	day := filepath.Join(dir, "20260303")
	if lines, err := os.ReadFile(day + control.TimelineSuffix); err != nil || bytes.Contains(lines, []byte("swaps")) {
		t.Errorf("the timeline is %s, %v", lines, err)
	}
	if err := os.WriteFile(day+control.OutlookSuffix, []byte("damaged\n"+`{"at":"2026-03-03T12:00:00Z","shared":["rtt"],"newer":1}`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	check(exitUsage, "outlook.jsonl:1", "missed the limit for round trips")

	timeline.MaxBytes, in.Now = 1<<10, in.Now.Add(24*time.Hour)
	err := timeline.Note(in, membership.Decision{Destination: &way})
	if files, _ := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(files) != 2 || strings.HasPrefix(files[0], day) {
		t.Errorf("a full directory keeps %q, %v; want the two files of today", files, err)
	}
}
