package main

import (
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/membership"
)

func TestMaintenanceWindow(t *testing.T) {
	m := settings.Maintenance{Window: "Sun 03:00-05:00", Reboot: settings.RebootWhenRequired}
	sunday := time.Date(2026, 3, 1, 3, 30, 0, 0, time.UTC)
	until := sunday.Add(90 * time.Minute)
	for _, tt := range []struct {
		why   string
		now   time.Time
		mode  string
		needs string
		last  *membership.Rollout
		due   bool
	}{
		{"a host needs a reboot", sunday, membership.LeadOnly, "linux-image", nil, true},
		{"none does", sunday, membership.LeadOnly, "", nil, false},
		{"dry-run changes nothing", sunday, membership.DryRun, "linux-image", nil, false},
		{"the window is over", until, membership.Active, "linux-image", nil, false},
		{"the last window's stopped", sunday, membership.Active, "linux-image", &membership.Rollout{State: membership.RolloutStopped, Until: until.AddDate(0, 0, -7)}, true},
		{"this window's is done, and a host still asks", sunday, membership.Active, "linux-image", &membership.Rollout{State: membership.RolloutDone, Until: until}, false},
		{"the owner's stopped an hour ago", sunday, membership.Active, "linux-image", &membership.Rollout{State: membership.RolloutStopped, Ended: sunday.Add(-time.Hour)}, false},
		{"the owner's stopped days ago", sunday, membership.Active, "linux-image", &membership.Rollout{State: membership.RolloutStopped, Ended: sunday.AddDate(0, 0, -2)}, true},
		{"this window's stopped", sunday, membership.Active, "linux-image", &membership.Rollout{State: membership.RolloutStopped, Until: until}, false},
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
