package daemon

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

// A controller that its API server does not answer waits outside the election while
// somebody else stands, and leads where nobody does.
func TestCandidacy(t *testing.T) {
	away := &apiserver.Error{Server: "https://127.0.0.1:6443", Operation: "read Node h2", Err: &url.Error{Op: "Get", URL: "https://127.0.0.1:6443", Err: errors.New("connection refused")}}
	answers := func(after time.Duration) func(context.Context) error {
		began := time.Now()
		return func(context.Context) error {
			if time.Since(began) < after {
				return away
			}
			return nil
		}
	}
	nobody := func(after time.Duration) func(context.Context) error {
		began := time.Now()
		return func(context.Context) error {
			if time.Since(began) < after {
				return nil
			}
			return etcd.ErrNoLeader
		}
	}
	const never = 1000 * time.Hour
	for _, tc := range []struct {
		name             string
		api              bool
		answers, nobody  time.Duration
		from, to, ending time.Duration
		warned           int
	}{
		{"no API server is asked", false, 0, never, 0, 0, 0, 0},
		{"it answers", true, 0, never, 0, 0, 0, 0},
		{"nobody leads", true, never, 0, 0, 0, 0, 0},
		{"it answers again", true, time.Hour, never, time.Hour, time.Hour + askEvery, 0, 1},
		{"the leader ends", true, never, time.Hour, time.Hour, time.Hour + askEvery, 0, 1},
		{"it is told to end", true, never, never, time.Minute, time.Minute, time.Minute, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var said strings.Builder
				c := candidacy{isStandby: func(context.Context) bool { return false }, leads: nobody(tc.nobody), log: slog.New(slog.NewTextHandler(&said, nil))}
				if tc.api {
					c.answers = answers(tc.answers)
				}
				ctx := t.Context()
				if tc.ending > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, tc.ending)
					defer cancel()
				}
				began := time.Now()
				err := c.wait(ctx)
				if took := time.Since(began); took < tc.from || took > tc.to || (err != nil) != (tc.ending > 0) {
					t.Errorf("stood after %s (%v), want after %s to %s", took, err, tc.from, tc.to)
				}
				if n := strings.Count(said.String(), "not standing"); n != tc.warned {
					t.Errorf("said %d times, want %d: %s", n, tc.warned, &said)
				}
			})
		})
	}
}

// A former server stands only while it has a server's token, even if nobody else does.
func TestStandbyStaysOutOfTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		c := candidacy{
			isStandby: func(context.Context) bool { return time.Since(began) < time.Hour || time.Since(began) >= 2*time.Hour },
			answers:   func(context.Context) error { return nil },
			leads:     func(context.Context) error { return etcd.ErrNoLeader },
			log:       slog.New(slog.DiscardHandler),
		}
		if err := c.wait(t.Context()); err != nil || time.Since(began) != time.Hour {
			t.Errorf("it stood after %s (%v), and had a server's token after an hour", time.Since(began), err)
		}
		if err := c.watch(t.Context()); !errors.Is(err, errStandby) || time.Since(began) != 2*time.Hour {
			t.Errorf("it ended after %s (%v), and had a standby's token after two hours", time.Since(began), err)
		}
	})
}

func TestMaintenanceWindow(t *testing.T) {
	m := settings.Maintenance{Window: "Sun 03:00-05:00", Reboot: settings.RebootWhenRequired}
	sunday := time.Date(2026, 3, 1, 3, 30, 0, 0, time.UTC)
	until := sunday.Add(90 * time.Minute)
	for _, tt := range []struct {
		why   string
		now   time.Time
		mode  string
		needs string
		last  *rollout.Rollout
		due   bool
	}{
		{"a host needs a reboot", sunday, membership.LeadOnly, "linux-image", nil, true},
		{"none does", sunday, membership.LeadOnly, "", nil, false},
		{"dry-run changes nothing", sunday, membership.DryRun, "linux-image", nil, false},
		{"the window is over", until, membership.Active, "linux-image", nil, false},
		{"the last window's stopped", sunday, membership.Active, "linux-image",
			&rollout.Rollout{State: rollout.Stopped, Until: until.AddDate(0, 0, -7)}, true},
		{"this window's is done, and a host still asks", sunday, membership.Active, "linux-image",
			&rollout.Rollout{State: rollout.Done, Until: until}, false},
		{"the owner's stopped an hour ago", sunday, membership.Active, "linux-image",
			&rollout.Rollout{State: rollout.Stopped, Ended: sunday.Add(-time.Hour)}, false},
		{"the owner's stopped days ago", sunday, membership.Active, "linux-image",
			&rollout.Rollout{State: rollout.Stopped, Ended: sunday.AddDate(0, 0, -2)}, true},
		{"this window's stopped", sunday, membership.Active, "linux-image", &rollout.Rollout{State: rollout.Stopped, Until: until}, false},
	} {
		h := membership.Host{Name: "h1", Reachable: true, Facts: fitness.Facts{System: fitness.System{NeedsReboot: tt.needs}}}
		in := membership.Inputs{Now: tt.now, Policy: membership.Policy{Mode: tt.mode}, View: membership.View{Hosts: []membership.Host{h}}}
		r := dueRollout(m, in, tt.last, fleet.DrainOptions{})
		if (r != nil) != tt.due {
			t.Errorf("%s: %+v", tt.why, r)
		}
		in.View.ClusterID, in.View.RecordedClusterID = "restored", "old"
		if dueRollout(m, in, tt.last, fleet.DrainOptions{}) != nil {
			t.Errorf("%s: a rollout begins in a cluster that is not accepted", tt.why)
		}
		if r != nil && (r.Validate() != nil || !r.Until.Equal(until) || !r.WhenRequired) {
			t.Errorf("%s: %+v, %v", tt.why, r, r.Validate())
		}
	}
}

func TestDryRunTimerCountsOnlyWatchedTime(t *testing.T) {
	in := pagetest.Fleet{}.Look(time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)).Inputs
	timer := dryRunTimer{own: "0.3.0", maxGap: time.Minute}
	saved, writes := map[string]time.Duration{}, 0
	rounds := func(n int, gap time.Duration) {
		for range n {
			in.Now = in.Now.Add(gap)
			due := timer.count(in)
			if due != nil {
				writes++
			}
			for name, d := range due {
				saved[name] += d
			}
		}
	}
	rounds(1+55, time.Minute)
	rounds(1, 8*time.Hour) // the controller slept
	rounds(1, -time.Hour)  // the clock was set back
	in.View.Error = "no quorum"
	rounds(30, time.Minute)
	in.View.Error, in.Policy.Mode = "", membership.Active
	rounds(30, time.Minute)
	in.Policy.Mode, in.View.Members[2].Version, in.View.Hosts[4].Software = membership.DryRun, "3.7.4", "0.4.0"
	rounds(1+15, time.Minute)
	want := map[string]time.Duration{"suffrage 0.3.0": 70 * time.Minute, "etcd 3.7.3": 70 * time.Minute, "etcd 3.7.4": 15 * time.Minute}
	if !maps.Equal(saved, want) || writes != 7 {
		t.Errorf("%d writes saved %v; want 7 and %v", writes, saved, want)
	}
	saved["etcd 3.7.3"] += 21 * 24 * time.Hour
	var out bytes.Buffer
	view.PrintDryRunTimes(&out, in.View, saved)
	if !strings.HasSuffix(out.String(), `
  suffrage 0.3.0  1 h 10 min
  suffrage 0.4.0  none recorded
  etcd 3.7.3      21 days
  etcd 3.7.4      15 min
`) {
		t.Errorf("it prints\n%s", &out)
	}
}
