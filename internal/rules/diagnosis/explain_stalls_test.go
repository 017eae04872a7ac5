package diagnosis_test

import (
	"slices"
	"strings"
	"testing"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/mesh-tests/pages"
)

func standsStill(band fitness.Band, p99 fitness.Figure) change {
	return func(in *membership.Inputs) {
		in.Readings = slices.DeleteFunc(in.Readings, func(r fitness.Reading) bool { return r.Host == "h3" && r.Signal == fitness.Stall })
		i := slices.IndexFunc(in.Readings, func(r fitness.Reading) bool { return r.Host == "h3" && r.Signal == fitness.WALFsync })
		r := in.Readings[i]
		r.Signal, r.Band, r.Figure, r.Limit = fitness.Stall, band, p99, fitness.Limit{Voter: 0.5, Candidate: 0.25}
		in.Readings = append(in.Readings, r)
	}
}

func missesPings(in *membership.Inputs) {
	for i, r := range in.Readings {
		if r.Signal == fitness.RTT && (r.Host == "h3" || r.Peer == "h3") {
			in.Readings[i].Band, in.Readings[i].Figure, in.Readings[i].Lost = fitness.Over, fitness.Inf, 2
		}
	}
}

func TestStarvedVoterGetsTheRemedyThatFitsIt(t *testing.T) {
	priority := "on h3: " + pages.Of(t, "TestKernelPriority", "docs/4-operate/no-spare.md")[0].Text
	const starved, ofGuest = "h3 is starved of CPU", "give that guest priority"
	const withinLimit, losesPackets = "400 ms at a time, which is within the limit of 500 ms", "link loses packets"
	over, within, busy := standsStill(fitness.Over, 0.9), standsStill(fitness.Between, 0.4), pauses(fitness.Load{CPU: 0.9})
	inDocker := func(in *membership.Inputs) { in.View.Hosts[2].Node = &membership.Node{InDocker: true} }
	inVM := func(in *membership.Inputs) { in.View.Hosts[2].Facts.System.Guest = "kvm" }

	for name, c := range map[string]struct {
		k3s     bool
		changes []change
		want    []string
	}{
		"over the limit":        {true, []change{over}, []string{starved, priority}},
		"within the limit":      {true, []change{within}, []string{starved, priority, withinLimit}},
		"busy":                  {true, []change{busy}, []string{priority}},
		"busy, and with stalls": {true, []change{over, busy}, []string{starved, priority}},
		"paused for seconds":    {true, []change{over, missesPings}, []string{starved, priority}},
		"only without pings":    {true, []change{missesPings}, []string{losesPackets}},
		"in a VM":               {true, []change{over, inVM}, []string{starved, priority, ofGuest}},
		"in Docker":             {true, []change{over, busy, inDocker}, []string{starved}},
		"without K3s":           {false, []change{over, busy}, []string{starved}},
	} {
		in := pagetest.Fleet{Hosts: 3, K3s: c.k3s}.Look(now).Inputs
		for _, change := range c.changes {
			change(&in)
		}

		var said string
		for _, item := range diagnosis.Explain(diagnosis.Facts{Inputs: in, Decision: membership.Decide(in), Quorum: diagnosis.Quorum(in)}).Items {
			for _, words := range append(item.Steps, item.Problem) {
				said += words.Plain() + "\n"
			}
		}
		for _, words := range []string{starved, priority, ofGuest, withinLimit, losesPackets, "link is slow"} {
			if n := strings.Count(said, words); n > 1 || (n == 1) != slices.Contains(c.want, words) {
				t.Errorf("%s: it says %q %d times:\n%s", name, words, n, said)
			}
		}
	}
}
