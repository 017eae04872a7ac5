package dbview

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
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
	stopped := errors.New("the repair stopped")
	members := func(size, quota int64, alarms ...membership.Alarm) membership.View {
		return membership.View{Members: []membership.Member{{DBSize: size, Quota: quota}, {}}, Alarms: alarms}
	}
	agents := func(quotas ...int64) (v membership.View) {
		for i, quota := range quotas {
			facts := fitness.Facts{K3sDatabase: &fitness.K3sDatabase{Size: 2 * gib, Quota: quota}}
			v.Hosts = append(v.Hosts, membership.Host{Name: fmt.Sprint("h", i+1), Reachable: true, Facts: facts})
		}
		return v
	}
	for _, c := range []struct {
		name string
		err  error
		view membership.View
		want string // a pattern
	}{
		{"nothing answers", stopped, membership.View{}, "try again until etcd answers"},
		{"the full server is away, and has no agent", stopped, members(gib, 8*gib), "try again until etcd answers"},
		{"one server is still full", stopped, members(8*gib, 8*gib), "start any that is off.*bytes=17179869184]"},
		{"an etcd that reports no quota", stopped, members(2*gib, 0), "bytes=4294967296]"},
		{"only agents answer", stopped, agents(4*gib, 0, 0), "as on h2, h3.*bytes=4294967296]"},
		{"the agents see room", stopped, agents(4*gib, 4*gib), "try again until etcd answers"},
		{"a voter is in maintenance", database.ErrUnsafe, members(gib, gib), "^it is not safe$"},
		{"the data differ", stopped, members(gib, gib, membership.Alarm{Kind: "CORRUPT"}), "^the repair stopped$"},
	} {
		err := AdviseOnRestarts(c.err, settings.DefaultFor(distro.K3s), c.view)
		if !errors.Is(err, c.err) || !regexp.MustCompile(c.want).MatchString(strings.Join(strings.Fields(err.Error()), " ")) {
			t.Errorf("%s: %v\nwant: %s", c.name, err, c.want)
		}
		if err := AdviseOnRestarts(c.err, settings.Default(), c.view); err != c.err {
			t.Errorf("%s, without K3s: %v", c.name, err)
		}
	}
}

// etcd 3.5 reports no quota. The agents do, so every run of the repair prints the same one.
func TestRepairBesideAFullServer(t *testing.T) {
	const size = 2<<30 + 4096
	v := membership.View{
		Members: []membership.Member{{Name: "h3", Host: "h3"}},
		Hosts:   []membership.Host{{Name: "h3", Reachable: true, Facts: fitness.Facts{K3sDatabase: &fitness.K3sDatabase{Size: size}}}},
	}
	for _, writable := range []bool{true, false} {
		done := database.Repaired{Plan: database.Plan{Full: true, Absent: []string{"h3"}}, Writable: writable,
			Members: []database.RepairedMember{{Name: "h1", Size: size, Room: writable}}}
		next := strings.Join(NewRepair(settings.DefaultFor(distro.K3s), done, nil, v).Next, "\n")
		if !strings.Contains(next, "bytes=4294967296]") || !strings.Contains(next, "Begin with those that do not answer") || !strings.Contains(next, "h3") {
			t.Errorf("writable is %v: %s", writable, next)
		}
	}
}
