package mover

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
)

func TestAdoptionLowersNoElectionTimeout(t *testing.T) {
	for _, tt := range []struct {
		store             move.Store
		etcdArg, settings string
		want              time.Duration
		refusal           string
	}{
		{store: move.Embedded, want: 5 * time.Second},
		{store: move.Embedded, etcdArg: "election-timeout=2000", want: 5 * time.Second},
		{store: move.Embedded, etcdArg: "election-timeout=1000", want: time.Second},
		{store: move.Embedded, etcdArg: "election-timeout=6000", refusal: "config set member.election_timeout 6s"},
		{store: move.Embedded, etcdArg: "election-timeout=6000", settings: "member: {election_timeout: 6s}", want: 6 * time.Second},
		{store: move.Embedded, settings: "member: {election_timeout: 3s}", want: 3 * time.Second}, // the owner's choice
		{store: move.SQLite, want: time.Second},
	} {
		dir := t.TempDir()
		parse := func() settings.Settings {
			s, err := settings.Parse(filepath.Join(dir, "suffrage.yaml"), fmt.Appendf(nil, "host: h1\ndata: %s\n%s", dir, tt.settings))
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		v := survey{Store: tt.store, given: k3sconfig.Settings{"etcd-arg": {{Value: tt.etcdArg}}}, next: parse()}

		err := v.checkElectionTimeout("h1")
		if (err != nil) != (tt.refusal != "") || !strings.Contains(fmt.Sprint(err), tt.refusal) {
			t.Errorf("%+v: the refusal is %v", tt, err)
		}
		if err != nil {
			continue
		}

		// Only servers know the timeout, and the last host here is none.
		plan, err := move.NewPlan(move.Adopt, "h1", []move.Facts{
			{Host: "h1", Direction: move.Adopt, Store: tt.store, Members: []string{"h1"}, KeepElectionTimeout: v.lowersElectionTimeout()},
			{Host: "h2", Direction: move.Adopt},
		})
		if err == nil && plan.KeepElectionTimeout {
			err = v.next.AddShared(k3sElectionSettings())
		}
		if got := parse().Member.ElectionTimeout.Std(); err != nil || got != tt.want {
			t.Errorf("%+v: the timeout is %s: %v", tt, got, err)
		}
	}
}
