package fleet

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
)

func TestWhyKeepRunning(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	restored := now.Add(-5 * time.Minute)
	// booted is a voter that was off from an hour ago until a minute ago, and found no cluster then.
	booted := func(name string, changes ...func(*EtcdStart)) oldHost {
		start := &EtcdStart{Age: time.Minute, NoCluster: true, LastWrite: now.Add(-time.Hour)}
		for _, change := range changes {
			change(start)
		}
		return oldHost{name: name, runs: true, start: start}
	}
	slept := func(s *EtcdStart) { s.Age = 8 * time.Hour }
	joined := func(s *EtcdStart) { s.NoCluster = false }
	wroteSince := func(s *EtcdStart) { s.LastWrite = now.Add(-2 * time.Minute) }
	startedBefore := func(s *EtcdStart) { s.Age = 6 * time.Minute }
	stopped := func(name string) oldHost { return oldHost{name: name} }
	silent := func(name string) oldHost { return oldHost{name: name, silent: true} }
	survivor := stopped("h3")

	for _, c := range []struct {
		name, members string
		hosts         []oldHost
		want          string // "" if they stop
	}{
		{"both lost voters boot", "h1 h2 h3", []oldHost{booted("h1"), booted("h2"), survivor}, ""},
		{"the other has stopped already", "h1 h2 h3", []oldHost{booted("h1"), stopped("h2"), survivor}, ""},
		{"the other is still off", "h1 h2 h3", []oldHost{booted("h1"), silent("h2"), survivor}, ""},
		{"standbys sleep", "h1 h2 h3", []oldHost{booted("h1"), booted("h2"), survivor, silent("h4"), silent("h5")}, ""},
		{"three of five boot", "h1 h2 h3 h4 h5", []oldHost{booted("h1"), booted("h2"), survivor, booted("h4"), silent("h5")}, ""},

		{"rebooted one by one", "h1 h2 h3", []oldHost{booted("h1", joined), booted("h2", joined), booted("h3", joined)}, "h1 found the cluster serving"},
		{"one found the cluster", "h1 h2 h3", []oldHost{booted("h1"), booted("h2"), booted("h3", joined)}, "h3 found the cluster serving"},
		{"rebooted one by one, each before its network was up", "h1 h2 h3",
			[]oldHost{booted("h1", wroteSince), booted("h2", wroteSince), booted("h3", wroteSince)}, "h1 may have served"},
		{"a power cut just before the restore", "h1 h2 h3", []oldHost{booted("h1", startedBefore), booted("h2", startedBefore), survivor}, "h1 may have served"},
		{"a laptop wakes", "h1 h2 h3", []oldHost{booted("h1"), booted("h2", slept), survivor}, "h2 started more than ten minutes ago"},
		{"an older agent", "h1 h2 h3", []oldHost{booted("h1"), {name: "h2", runs: true}, survivor}, "h2 runs, and its agent does not say"},
		{"etcd runs without its agent", "h1 h2 h3", []oldHost{booted("h1"), {name: "h2", runs: true, silent: true}, survivor}, "h2 runs, and its agent does not say"},
		{"an empty answer", "h1 h2 h3", []oldHost{booted("h1"), {name: "h2", runs: true, start: &EtcdStart{}}, survivor}, "etcd on h2"},
		{"the votes have moved", "h1 h2 h3", []oldHost{booted("h1"), stopped("h2"), survivor, booted("h4", slept)}, "etcd on h4"},
		{"a quorum is out of reach", "h1 h2 h3", []oldHost{booted("h1"), silent("h2"), silent("h3"), stopped("h4")}, "too many voters"},
		{"the same with a learner", "h1 h2 h3 h4", []oldHost{booted("h1"), silent("h2"), silent("h3"), stopped("h4")}, "too many voters"},
		{"members that are not on the host list", "h1 h8 h9", []oldHost{booted("h1"), survivor}, "too many voters"},
		{"no members are known", "", []oldHost{booted("h1"), booted("h2"), survivor}, "too many voters"},
	} {
		if got := whyKeepRunning(c.hosts, strings.Fields(c.members), restored, now); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestMayHaveQuorum(t *testing.T) {
	for _, c := range []struct {
		running, members int
		want             bool
	}{{1, 3, false}, {2, 3, true}, {2, 5, false}, {3, 5, true}, {1, 0, false}, {2, 0, true}} {
		hosts := append(slices.Repeat([]oldHost{{runs: true}}, c.running), oldHost{silent: true}, oldHost{})
		if got := mayHaveQuorum(hosts, make([]string, c.members)); got != c.want {
			t.Errorf("%d of %d run: %t, want %t", c.running, c.members, got, c.want)
		}
	}
}

func TestAStartCountsOnlyInItsBoot(t *testing.T) {
	s := settings.Default()
	s.Data = t.TempDir()
	s.Member.DataDir = filepath.Join(s.Data, "etcd")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(member.Create(s.Member.DataDir, "h1", map[string]string{"h1": "https://127.0.0.1:2380"}, "old"))
	written := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	must(os.Chtimes(filepath.Join(s.Member.DataDir, "member", "snap", "db"), written, written))
	for _, noCluster := range []bool{false, true} { // the first start may fail before etcd opens its datastore
		recordStart(s, (&identity.List{}).Roster(), noCluster)
		if r := loadStart(s); r == nil || r.NoCluster != noCluster || !r.LastWrite.Equal(written) || r.Age <= 0 || len(r.Members) != 1 {
			t.Fatalf("the start is %+v", r)
		}
	}
	data, err := os.ReadFile(startFile(s))
	must(err)
	must(os.WriteFile(startFile(s), bytes.Replace(data, []byte(bootID()), []byte("another"), 1), 0o644))
	if start := LastEtcdStart(s); start != nil {
		t.Errorf("a start of another boot counts: %+v", start)
	}
}

func TestVerdictOnARunningOldVoter(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	fresh := identity.Replacement{At: now.Add(-5 * time.Minute)}
	woke := oldHost{name: "h1", runs: true, start: &EtcdStart{Age: 8 * time.Hour}}
	booted := oldHost{name: "h1", runs: true, start: &EtcdStart{Age: time.Minute, NoCluster: true, LastWrite: now.Add(-time.Hour)}}
	for _, c := range []struct {
		name                   string
		self                   oldHost
		proof                  identity.Replacement
		serves, keeps, expires bool
	}{
		{name: "it wakes alone", self: woke, proof: fresh},
		{name: "it boots after the restore", self: booted, proof: fresh, serves: true},
		{name: "its cluster has kept its quorum", self: woke, proof: fresh, serves: true, keeps: true, expires: true},
		{name: "it wakes alone with an expired notice", self: woke, proof: fresh.WithExpiry(true), keeps: true, expires: true},
		{name: "it boots alone with an expired notice", self: booted, proof: fresh.WithExpiry(true), keeps: true, expires: true},
	} {
		old := oldCluster{hosts: []oldHost{c.self, {name: "h2"}, {name: "h3"}}, members: []string{"h1", "h2", "h3"},
			serves: func() bool { return c.serves }}
		keep, judged := old.judge(c.proof, now)
		if (keep != "") != c.keeps || judged.KeptRunning != c.keeps || judged.IsExpired() != c.expires {
			t.Errorf("%s: keeps running because %q, and stores %+v", c.name, keep, judged)
		}
	}
}
