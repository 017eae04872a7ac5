package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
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
			w.host("h4").Facts.Server = nil
		}, "[agent h4 etcd h2 agent h2 etcd h3 etcd h1] done"},
		{"somebody else's etcd", func(w *rolling) {
			w.in.Policy.Flavour, w.host("h2").Facts.Server = External, nil
		}, "[agent h4 agent h2] done"},
		{"an old controller may lead", func(w *rolling) {
			w.in.Controllers, w.host("h3").Facts.Settings = []string{"h3"}, nil
		}, "[etcd h2 agent h2 etcd h3 etcd h1] done"},
		{"an agent does not restart", func(w *rolling) {
			w.host("h4").Facts.Settings.Pending = []string{"stuck"}
		}, "[] stopped h4 did not come back healthy within 5m0s: its agent still has its old settings"},
	} {
		w := newRolling(t, Rollout{Work: RestartEtcd})
		for _, name := range []string{"h1", "h3"} {
			w.host(name).Facts.Settings = &fitness.SettingsFacts{}
		}
		for _, name := range []string{"h2", "h4"} {
			w.host(name).Facts.Settings = &fitness.SettingsFacts{Pending: []string{"agent.period"}}
		}
		tt.spoil(w)
		w.r.Hosts = nil
		w.r = NewRollout(w.inputs(), w.r)
		w.order = func(host string) bool {
			if w.r.RestartsEtcd(w.inputs(), host) {
				w.worked = append(w.worked, "etcd "+host)
			}
			return true
		}
		for w.r.State == RolloutRuns && w.tick < 2000 {
			if s := w.step(); s.Do == MoveReload && w.host(s.Host).Facts.Settings.Pending[0] != "stuck" {
				if w.in.onPurpose() != s.Host {
					t.Errorf("%s: %s restarts outside its maintenance", tt.why, s.Host)
				}
				w.worked, w.host(s.Host).Facts.Settings.Pending = append(w.worked, "agent "+s.Host), nil
			}
		}
		if got := strings.TrimSpace(fmt.Sprintln(w.worked, w.r.State, w.r.Why)); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.why, got, tt.want)
		}
	}
}

func TestRestartOfNamedHosts(t *testing.T) {
	w := newRolling(t, Rollout{Work: RestartEtcd, Only: []string{"h3"}})
	if got := w.r.Left(); !slices.Equal(got, []string{"h3"}) {
		t.Fatalf("it visits %v", got)
	}
	one, all := w.r, w.r
	all.Only, all.Hosts = nil, nil
	all = NewRollout(w.inputs(), all)
	stopped := func(r Rollout) Rollout {
		r.State, r.Ended = RolloutStopped, r.Begun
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
