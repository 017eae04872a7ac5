package membership

import (
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/advice"
)

func TestSpaceWarnings(t *testing.T) {
	const mib, day = 1 << 20, 24 * time.Hour
	now := time.Date(2026, 1, 9, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		size, inUse, quota, before int64
		ago                        time.Duration
		want                       string
	}{
		"room":                       {700, 600, 1000, 590, day, ""},
		"full within a week":         {600, 600, 1000, 500, day, "it grew by 100 MiB in 24 h, and at that rate it is full in 4 days"},
		"a new fleet grows fast":     {100, 100, 1000, 1, time.Hour, ""},
		"too short to tell":          {600, 600, 1000, 1, time.Minute, ""},
		"fragmented":                 {800, 100, 1000, 200, day, "suffrage db defrag"},
		"it has shrunk":              {800, 700, 1000, 750, 2 * day, "it has not grown for 2 days"},
		"beyond its quota":           {1100, 1050, 1000, 900, day, "full in 1 h"},
		"no quota is reported":       {1900, 1900, 0, 1900, day, "of 2.0 GiB (etcd's default)"},
		"a larger quota, unreported": {3000, 3000, 0, 100, day, ""},
		"no quota":                   {3000, 3000, -1, 100, day, ""},
	} {
		v := View{At: now, Data: &Data{Sizes: []DataSize{{now.Add(-c.ago), c.before * mib}}},
			Members: []Member{{ID: "1", Name: "h1", Responding: true, DBSize: c.size * mib, DBInUse: c.inUse * mib, Quota: c.quota * mib}}}
		if got := strings.Join(v.SpaceWarnings(), "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// A full disk stops etcd, and a voter whose etcd is down cannot be swapped.
func TestFullDiskAdvisesASwapOnlyWhileEtcdRuns(t *testing.T) {
	for _, runs := range []bool{true, false} {
		f := newFleet(3, 1)
		f.host("h3").Facts.Disk, f.host("h3").Facts.DiskFree = "sda", 1<<20
		f.member("h3").Responding = runs
		got := strings.Join(each(FillingAdvice(f.inputs()), advice.Text.Plain), "\n")
		if !strings.Contains(got, "free some space on h3") || strings.Contains(got, "suffrage swap h3") != runs {
			t.Errorf("etcd runs: %t: %s", runs, got)
		}
	}
}
