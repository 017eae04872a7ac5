package membership_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// The agents of h2 and of the standby h4 have old settings.
func TestRestartAppliesSettings(t *testing.T) {
	for _, tt := range []struct {
		why   string
		spoil func(*rolling)
		want  string
	}{
		{"our etcd", func(*rolling) {}, "[agent h4 etcd h2 agent h2 etcd h3 etcd h1] done"},
		{"a standby needs no unit", func(w *rolling) {
			w.Host("h4").Facts.Server = nil
		}, "[agent h4 etcd h2 agent h2 etcd h3 etcd h1] done"},
		{"somebody else's etcd", func(w *rolling) {
			w.In().Policy.Flavour, w.Host("h2").Facts.Server = membership.External, nil
		}, "[agent h4 agent h2] done"},
		{"an agent does not restart", func(w *rolling) {
			w.Host("h4").Facts.Settings.Pending = []string{"stuck"}
		}, "[] stopped h4 did not come back healthy within 5m0s: its agent still has its old settings"},
	} {
		w := newRolling(t, rollout.Rollout{Work: rollout.RestartEtcd})
		for _, name := range []string{"h1", "h3"} {
			w.Host(name).Facts.Settings = &fitness.SettingsFacts{}
		}
		for _, name := range []string{"h2", "h4"} {
			w.Host(name).Facts.Settings = &fitness.SettingsFacts{Pending: []string{"agent.period"}}
		}
		tt.spoil(w)
		w.r.Hosts = nil
		w.r = rollout.New(w.Inputs(), w.r)
		w.order = func(host string) bool {
			if w.r.RestartsEtcd(w.Inputs(), host) {
				w.worked = append(w.worked, "etcd "+host)
			}
			return true
		}
		for w.r.State == rollout.Running && w.tick < 2000 {
			if s := w.step(); s.Do == rollout.MoveReload && w.Host(s.Host).Facts.Settings.Pending[0] != "stuck" {
				if onPurpose(*w.In()) != s.Host {
					t.Errorf("%s: %s restarts outside its maintenance", tt.why, s.Host)
				}
				w.worked, w.Host(s.Host).Facts.Settings.Pending = append(w.worked, "agent "+s.Host), nil
			}
		}
		if got := strings.TrimSpace(fmt.Sprintln(w.worked, w.r.State, w.r.Why)); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.why, got, tt.want)
		}
	}
}

func TestRestartOfNamedHosts(t *testing.T) {
	w := newRolling(t, rollout.Rollout{Work: rollout.RestartEtcd, Only: []string{"h3"}})
	if got := w.r.Left(); !slices.Equal(got, []string{"h3"}) {
		t.Fatalf("it visits %v", got)
	}
	one, all := w.r, w.r
	all.Only, all.Hosts = nil, nil
	all = rollout.New(w.Inputs(), all)
	stopped := func(r rollout.Rollout) rollout.Rollout {
		r.State, r.Ended = rollout.Stopped, r.Begun
		return r
	}
	if one.Continues(stopped(all)) {
		t.Error("the restart of h3 continues a restart of all voters")
	}
	if !one.Continues(stopped(one)) || !all.Continues(stopped(one)) {
		t.Error("a stopped restart of h3 cannot be continued")
	}
	if r := stopped(one).Continue(all); len(r.Hosts) != 3 || len(r.Only) > 0 {
		t.Errorf("continued for all voters, it visits %v, and names %v", r.Left(), r.Only)
	}
}
