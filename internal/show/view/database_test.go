package view

import (
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/database"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

func TestDatabaseStatus(t *testing.T) {
	const mib = 1 << 20
	now := time.Date(2026, 1, 9, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		size, inUse, yesterday int64 // of h2, in MiB of 1000
		want                   string
	}{
		{300, 300, 300, "30 % growth: it has not grown for 24 h"},
		{600, 600, 500, "it is full in 4 days → see what fills it: run this without --top 0"},
		{900, 200, 200, "→ give the free part back: suffrage db defrag"},
	} {
		v := membership.View{At: now, Data: &membership.Data{Sizes: []membership.DataSize{{At: now.Add(-24 * time.Hour), InUse: c.yesterday * mib}}},
			Members: []membership.Member{
				{ID: "1", Name: "h1", Responding: true, DBSize: 200 * mib, DBInUse: 200 * mib, Quota: 1000 * mib},
				{ID: "2", Name: "h2", Responding: true, DBSize: c.size * mib, DBInUse: c.inUse * mib, Quota: 1000 * mib},
			}}
		d, err := ReadDatabase(t.Context(), settings.Settings{Path: "suffrage.yaml"}, &database.Cluster{View: v}, 0)
		var b strings.Builder
		if d.Print(&b); err != nil || !strings.HasSuffix(strings.Join(strings.Fields(b.String()), " "), c.want) {
			t.Errorf("%v\n%s\nwant at its end: %s", err, &b, c.want)
		}
	}
}
