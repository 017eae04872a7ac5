package main

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/membership"
)

// The command to continue does the same as the one that began the rollout.
func TestRolloutToContinue(t *testing.T) {
	upgrade, err := membership.ParseUpgrade("v1.36.4+k3s1")
	if err != nil {
		t.Fatal(err)
	}
	minutes := func(n int) fitness.Duration { return fitness.Duration(time.Duration(n) * time.Minute) }
	for _, tt := range []struct {
		want string
		r    membership.Rollout
	}{
		{"suffrage rollout reboot --when-required", membership.Rollout{Work: membership.RebootHost, WhenRequired: true, For: minutes(15), Soak: minutes(1)}},
		{"suffrage rollout restart", membership.Rollout{Work: membership.RestartEtcd, NoDrain: true, For: minutes(15), Soak: minutes(1)}},
		{"suffrage rollout run upgrade-k3s --to k3s=v1.36.4+k3s1 --for 30m0s --soak 2m0s --delete-emptydir-data",
			membership.Rollout{Work: membership.RunProgram, Program: "upgrade-k3s", To: &upgrade, For: minutes(30), Soak: minutes(2), DeleteEmptyDirData: true}},
	} {
		if got := commandOf(tt.r); got != tt.want {
			t.Errorf("%s, want %s", got, tt.want)
		}
	}
}

// What no waiting changes is refused before the first host, but a host without a vote is only passed over.
func TestRolloutIsRefusedAtOnce(t *testing.T) {
	for _, tt := range []struct {
		why    string
		voters int
		barred string
		want   string
	}{
		{"all can", 3, "", ""},
		{"two voters", 2, "", "the fleet cannot do without h1"},
		{"a voter may not reboot", 3, "h3", "agent.reboot is not true in the settings of h3"},
		{"a standby may not reboot", 3, "h4", ""},
	} {
		in := membership.Inputs{Now: time.Now(), View: membership.View{At: time.Now()}}
		for i, name := range []string{"h1", "h2", "h3", "h4"} {
			in.View.Hosts = append(in.View.Hosts, membership.Host{Name: name, Reachable: true, Facts: fitness.Facts{System: fitness.System{NoReboot: name == tt.barred}}})
			if i < tt.voters {
				in.View.Members = append(in.View.Members, membership.Member{ID: "m-" + name, Name: name, Host: name, Responding: true, Leader: "m-h1"})
			}
		}
		c := &cobra.Command{}
		var said strings.Builder
		c.SetErr(&said)
		err := canRollOut(c, &fleet.Client{}, in, membership.NewRollout(in, membership.Rollout{Work: membership.RebootHost}))
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v", tt.why, err)
		}
		if next := "suffrage target 3"; strings.Contains(said.String(), next) != (tt.voters == 2) {
			t.Errorf("%s: it says %q", tt.why, said.String())
		}
		in.Policy.Flavour = membership.External
		if err := canRollOut(c, &fleet.Client{}, in, membership.Rollout{Work: membership.RestartEtcd}); err == nil || !strings.Contains(err.Error(), "suffrage rollout run NAME") {
			t.Errorf("somebody else runs etcd: %v", err)
		}
	}
}
