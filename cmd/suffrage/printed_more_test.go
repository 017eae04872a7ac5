package main

import (
	"maps"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// moreSituations are those of the views' tests, and those that the scripts of package membership cannot describe.
func moreSituations() (all []situation) {
	now := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	for _, name := range slices.Sorted(maps.Keys(pagetest.States)) {
		s := situation{Where: "pagetest " + name, Inputs: pagetest.States[name].Look(now).Inputs}
		all = append(all, s, s.lasting())
	}

	type inputs = membership.Inputs
	fragment := func(in *inputs) {
		in.Policy.Defrag = true
		for i := range in.View.Members {
			in.View.Members[i].DBSize, in.View.Members[i].DBInUse = 500<<20, 50<<20
		}
	}
	needReboot := func(in *inputs) { in.View.Hosts[1].Facts.System.NeedsReboot = "linux-image" }
	forbidReboot := func(in *inputs) { needReboot(in); in.View.Hosts[1].Facts.System.NoReboot = true }
	regrow := func(in *inputs) { in.Policy.Regrow = 3 }

	reboots := &rollout.Rollout{Work: rollout.RebootHost}
	window := &rollout.Rollout{Work: rollout.RebootHost, Until: now.Add(time.Hour)}
	defrag := &rollout.Rollout{Work: rollout.Defragment, Automatic: true}

	for _, more := range []struct {
		situation
		fleet  pagetest.Fleet
		change func(*inputs)
	}{
		{situation{Where: "no etcd yet"}, pagetest.Fleet{}, func(in *inputs) {
			in.View.Members, in.View.Unanswered, in.View.Error, in.View.Hosts[0].Datastore = nil, true, "refused", new(false)
		}},
		{situation{Where: "a paused fleet after a restore"}, pagetest.Fleet{Voters: 1, Paused: true}, regrow},
		{situation{Where: "a fleet after a restore"}, pagetest.Fleet{Voters: 1, Hosts: 2}, regrow},

		{situation{Where: "the operation has just ended"}, pagetest.Fleet{Open: true}, func(in *inputs) {
			in.Operations = append(in.Operations, membership.End(*in, *in.Open, membership.Undone))
		}},

		{situation{Where: "a witness", Typed: "lead h3"}, pagetest.Fleet{}, func(in *inputs) {
			in.View.Hosts[2].Mark.Witness = &membership.Say{Value: true}
		}},
		{situation{Where: "damaged data", Typed: "lead h3"}, pagetest.Fleet{}, func(in *inputs) {
			in.View.Data = &membership.Data{At: now, Revision: 4711}
			for i, hash := range []string{"a1", "a1", "ff"} {
				in.View.Data.Hashes = append(in.View.Data.Hashes, membership.MemberHash{Member: in.View.Members[i].ID, Hash: hash})
			}
		}},

		{situation{Where: "fragmented, without a schedule", Typed: "db defrag"}, pagetest.Fleet{}, fragment},
		{situation{Where: "fragmented", Typed: "db defrag"}, pagetest.Fleet{}, func(in *inputs) {
			fragment(in)
			for i := range in.View.Hosts {
				in.View.Hosts[i].Facts.ScheduledSnapshot = &fitness.ScheduledSnapshot{Next: now.Add(time.Hour).UnixMicro()}
			}
		}},
		{situation{Where: "fragmented, on a small disk", Typed: "db defrag"}, pagetest.Fleet{}, func(in *inputs) {
			fragment(in)
			in.View.Hosts[2].Facts.DiskFree = 10 << 20
		}},
		{situation{Where: "one fragmented voter", Typed: "db defrag"}, pagetest.Fleet{Voters: 1}, fragment},
		{situation{Where: "defrag is off", Rollout: defrag}, pagetest.Fleet{}, nil},

		{situation{Where: "a reboot is not allowed", Typed: "rollout reboot"}, pagetest.Fleet{}, forbidReboot},
		{situation{Where: "a reboot while a voter is down"}, pagetest.Fleet{Down: "h3"}, needReboot},
		{situation{Where: "a paused rollout", Rollout: reboots}, pagetest.Fleet{Paused: true}, nil},
		{situation{Where: "a paused window", Rollout: window}, pagetest.Fleet{Paused: true}, nil},
	} {
		s := more.situation
		s.Inputs = more.fleet.Look(now).Inputs
		if members := s.Inputs.View.Members; len(members) == 1 {
			members[0].Leader = members[0].ID
		}
		if more.change != nil {
			more.change(&s.Inputs)
		}
		all = append(all, s)
	}
	return all
}
