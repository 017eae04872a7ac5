package view

import (
	"errors"
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/database"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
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

func TestAdviseOnRestarts(t *testing.T) {
	const gib = 1 << 30
	stopped := errors.New("the repair stopped")
	member := func(size, quota int64) membership.Member { return membership.Member{DBSize: size, Quota: quota} }
	for _, c := range []struct {
		name    string
		members []membership.Member
		want    string
	}{
		{"no etcd answers", nil, "try again until etcd answers"},
		{"the full server is away", []membership.Member{member(gib, 8*gib), {}}, "try again until etcd answers"},
		{"one server is still full", []membership.Member{member(gib, 8*gib), member(8*gib, 8*gib)}, "[quota-backend-bytes=17179869184]"},
		{"an etcd that reports no quota", []membership.Member{member(2*gib, 0)}, "[quota-backend-bytes=4294967296]"},
	} {
		v := membership.View{Members: c.members}
		err := AdviseOnRestarts(stopped, settings.DefaultFor(distro.K3s), v)
		if !errors.Is(err, stopped) || !strings.Contains(strings.Join(strings.Fields(err.Error()), " "), c.want) {
			t.Errorf("%s: %v\nwant: %s", c.name, err, c.want)
		}
		if err := AdviseOnRestarts(stopped, settings.Default(), v); err != stopped {
			t.Errorf("%s, without K3s: %v", c.name, err)
		}
	}
}
