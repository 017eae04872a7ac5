package main

import (
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/rollout"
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
		r    rollout.Rollout
	}{
		{"suffrage rollout reboot --when-required", rollout.Rollout{Work: rollout.RebootHost, WhenRequired: true,
			For: minutes(15), Soak: minutes(1)}},
		{"suffrage db defrag --allow-pause", rollout.Rollout{Work: rollout.Defragment, NoDrain: true,
			AllowPause: true, For: minutes(15), Soak: minutes(1)}},
		{"suffrage rollout restart", rollout.Rollout{Work: rollout.RestartEtcd, NoDrain: true, For: minutes(15), Soak: minutes(1)}},
		{"suffrage rollout restart h2 h3", rollout.Rollout{Work: rollout.RestartEtcd, Only: []string{"h2", "h3"},
			For: minutes(15), Soak: minutes(1)}},
		{"suffrage rollout run upgrade-k3s --to k3s=v1.36.4+k3s1 --for 30m0s --soak 2m0s --delete-emptydir-data",
			rollout.Rollout{Work: rollout.RunProgram, Program: "upgrade-k3s", To: &upgrade, For: minutes(30),
				Soak: minutes(2), DeleteEmptyDirData: true}},
	} {
		if got := continueCommand(tt.r); got != tt.want {
			t.Errorf("%s, want %s", got, tt.want)
		}
	}
}
