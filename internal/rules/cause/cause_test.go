package cause

import (
	"strings"
	"testing"
)

// healthy is three voters, seen from h1 for a minute. h3 leads.
func healthy() Evidence {
	e := Evidence{Period: 60_000, Leaders: []string{"h3"}}
	for _, name := range []string{"h1", "h2", "h3"} {
		e.Voters = append(e.Voters, Voter{Name: name, Pings: Times{0: 3000}, Reads: Times{1: 150}, QuorumReads: Times{2: 300}})
		if name != "h1" {
			e.Links = append(e.Links, Link{From: "h1", To: name, RoundTrips: Times{0: 16}, Sent: 3000, LargeSent: 50})
		}
	}
	e.Voters[0].Load, e.Voters[0].Fsyncs, e.Voters[0].Commits = &Load{}, Times{2: 600}, Times{4: 300}
	return e
}

// brief is "h3 unknown @h3" for each finding: the host, the cause, and where to look.
func brief(found []Finding) string {
	var out []string
	for _, f := range found {
		out = append(out, strings.TrimSpace(strings.Join(append([]string{f.Host + " " + string(f.Cause)}, f.LookAt...), " @")))
	}
	return strings.Join(out, ", ")
}

func TestFind(t *testing.T) {
	var e Evidence
	var h1, h2, h3 *Voter
	var to2, to3 *Link
	pauses := Times{150: 200}
	for _, test := range []struct {
		why, want string
		change    func()
	}{
		{"healthy", "", func() {}},
		{"nothing measured", "", func() { e = Evidence{Voters: []Voter{{Name: "h1"}}} }},

		{"a slow disk", "h1 slow-disk", func() { h1.Fsyncs = Times{64: 200} }},
		{"always slow is no stall", "h1 slow-disk", func() { h1.Fsyncs = Times{1024: 40} }},
		{"a slow tail", "h1 slow-disk", func() { h1.Fsyncs[32] = 20 }},
		{"slow commits", "h1 slow-disk", func() { h1.Commits = Times{64: 200} }},
		{"the worse disk first", "h2 slow-disk, h1 slow-disk", func() { h1.Fsyncs, h2.Fsyncs = Times{64: 200}, Times{256: 200} }},
		{"the owner's limit", "", func() { h1.Fsyncs, e.FsyncLimit = Times{64: 200}, 100 }},
		{"two slow fsyncs", "", func() { h1.Fsyncs = Times{64: 2} }},
		{"slow, with a stall", "h1 slow-disk", func() { h1.Fsyncs = Times{128: 200, 4096: 1} }},
		{"one stall", "h1 disk-stalls", func() { h1.Fsyncs[2048] = 1 }},
		{"an fsync that never ends", "h1 disk-stalls", func() { h1.Fsyncs, h1.Stuck, h1.Load.IO = nil, 50_000, 0.9 }},
		{"the same without PSI", "h1 unknown", func() { h1.Stuck, e.Elections = 9000, 1 }},
		{"a hang during an fsync", "h1 hangs", func() { h1.Fsyncs[2048], h1.Pauses = 1, Times{3000: 1} }},
		{"a paused machine", "unknown", func() { h1.Fsyncs[2048], e.OwnPauses = 1, Times{3000: 1} }},
		{"held reads prove no slow disk", "h3 unknown @h3", func() { h3.Reads[120] = 50 }},
		{"held reads here, without a commit", "h1 unknown", func() { h1.Reads[120], h1.Commits = 50, nil }},

		{"a slow link", "h3 slow-link", func() { to3.RoundTrips = Times{300: 9} }},
		{"spikes", "h3 slow-link", func() { to3.Delays = Times{400: 30} }},
		{"all links slow", "h1 slow-link @h3", func() { to2.RoundTrips, to3.RoundTrips = Times{21: 9}, Times{22: 9} }},
		{"a lossy link", "h3 lossy-link", func() { to3.Lost, to3.Delays, h3.Reads[200] = 90, Times{200: 90}, 30 }},
		{"our own lossy link", "h1 lossy-link @h3", func() { to2.Lost, to3.Lost, h2.Reads[200] = 14, 20, 30 }},
		{"lost answers are no pauses", "h1 lossy-link @h2", func() { to2.Lost, to3.Lost, h2.Pauses, h3.Silent = 600, 600, Times{3000: 1}, true }},
		{"short spikes", "h3 slow-link", func() { to3.Delays = Times{600: 6} }},
		{"loss to one peer, an outage to the other", "h1 lossy-link @h2", func() { h2.Unreachable, to3.Lost = 6000, 40 }},
		{"jitter to one peer", "h3 unknown @h3", func() { h3.Pings[35] = 2000 }},
		{"jitter to all peers", "h1 unknown", func() { h2.Pings[35], h3.Pings[35] = 2000, 2000 }},
		{"one link slow, and one not fast", "slow-link @h3", func() { to2.RoundTrips, to3.RoundTrips = Times{7: 9}, Times{25: 9} }},
		{"one lost packet convicts nobody", "lossy-link", func() {
			to2.Sent, to2.Lost, to3.Sent, to3.Lost = 200, 1, 200, 3
			e.Links = append(e.Links, Link{From: "h2", To: "h3", Sent: 200})
		}},
		{"two lost packets", "", func() { to3.Lost = 2 }},
		{"no third host", "lossy-link @h2", func() { to2.Lost, e.Links = 90, e.Links[:1] }},
		{"only one path", "lossy-link", func() { to3.Lost = 90; e.Links = append(e.Links, Link{From: "h2", To: "h3", Sent: 900}) }},
		{"a link that was away", "h3 lossy-link", func() { h3.Unreachable = 6000 }},
		{"a laptop's link", "", func() { to2.From, to3.From, to3.Lost, h3.Reads[200] = "", "", 90, 30 }},

		{"no leader", "h2 cut-off", func() { h2.Leaderless = 9000 }},
		{"the MTU", "h3 cut-off", func() { to3.LargeLost, h3.Silent = 50, true }},
		{"nobody in reach", "h1 no-quorum", func() {
			h1.FailedReads, h2.Silent, h2.Unreachable, h3.Silent, h3.Unreachable = 9, true, 60_000, true, 60_000
		}},

		{"only busy", "", func() { h1.Load.CPU, h1.Pings[20], h1.Fsyncs[16] = 0.95, 90, 20 }},
		{"starved", "h1 processor", func() { h1.Load.CPU, h1.Pauses, h1.Fsyncs[128] = 0.9, pauses, 30 }},
		{"starved, without PSI", "h1 processor", func() { h1.Load.Busy, h1.Pauses = 0.99, pauses }},
		{"starved for seconds", "h1 processor", func() { h1.Load.Queued, h1.Pauses, h1.Silent = 0.9, Times{3000: 1}, true }},
		{"starved for seconds, from afar", "h3 unknown @h3", func() { h3.Pauses, h3.Silent = Times{400: 20, 3000: 2}, true }},
		{"throttled", "h1 processor", func() { h1.Load.Throttled, h1.Pauses = 0.8, pauses }},
		{"steal", "h1 processor", func() { h1.Load.Steal = 0.6 }},
		{"swapping", "h1 memory", func() { h1.Load, h1.Pauses = &Load{CPU: 0.9, SwapIns: 3000}, Times{2500: 9} }},
		{"out of memory", "h1 memory, h1 restarts", func() { h1.Load.MemoryUsed, h1.Restarts = 0.98, 1 }},
		{"full, but healthy", "", func() { h1.Load.MemoryUsed = 0.98 }},
		{"a pod at its memory limit", "", func() { h1.Load.Memory = 0.6 }},
		{"a hang beside that pod", "h1 hangs", func() { h1.Load.Memory, h1.Pauses = 0.6, Times{9000: 1} }},
		{"thrashing", "h1 memory", func() { h1.Load, h1.Pauses = &Load{Busy: 1, MajorFaults: 400}, Times{9000: 1} }},
		{"thrashing that spares etcd", "", func() { h1.Load.MajorFaults = 400 }},
		{"the kernel kills a pod", "h1 memory", func() { h1.Load.OOMKills = 1 }},
		{"a hang at the unit's limit", "h1 memory", func() { h1.Load.MemoryLimit, h1.Pauses = 1<<30, Times{9000: 1} }},
		{"a limit that spares etcd", "", func() { h1.Load.MemoryLimit = 1 << 30 }},
		{"killed at the limit", "h1 memory, h1 restarts", func() { h1.Load.LimitKills, h1.Restarts = 1, 1 }},
		{"another service is killed at its limit", "", func() { h1.Load.LimitKills = 1 }},
		{"harmless swapping", "", func() { h1.Load.SwapIns = 300 }},
		{"pauses from afar", "h3 unknown @h3", func() { h3.Pauses = pauses }},
		{"a hang on a busy host", "h1 hangs", func() { h1.Load.CPU, h1.Pauses = 0.9, Times{9000: 1} }},
		{"a reboot", "h3 restarts", func() { h3.Restarts, h3.Unreachable, h3.Pauses = 1, 20_000, Times{3000: 1} }},
		{"stopped", "h3 down", func() { h3.Silent, h3.Refused = true, 9000 }},

		{"a finding hides no stuck voter", "h2 slow-link, h3 unknown @h3", func() { to2.RoundTrips, h3.Stuck = Times{30: 9}, 9000 }},
		{"stuck behind a sick leader", "h3 lossy-link", func() { to3.Lost, h2.Stuck = 300, 3000 }},
		{"an election", "unknown @h3", func() { e.Elections, e.Leaders = 1, []string{"h3", "h2"} }},
		{"all wait", "unknown @h3", func() { h1.QuorumReads[3000], h2.QuorumReads[3000], h3.QuorumReads[3000] = 1, 1, 1 }},
		{"a follower waits", "h2 unknown @h2", func() { h2.QuorumReads[3000] = 1 }},
	} {
		e = healthy()
		h1, h2, h3, to2, to3 = &e.Voters[0], &e.Voters[1], &e.Voters[2], &e.Links[0], &e.Links[1]
		test.change()
		takeDrasticStepsThrough(t, test.why, e)
		found := Find(e)
		if got := brief(found); got != test.want {
			t.Errorf("%s: got %q, want %q", test.why, got, test.want)
		}
		for _, f := range found {
			if f.Evidence == "" || f.Remedy == "" && f.LookAt == nil || strings.Contains(f.Summary+f.Evidence+f.Remedy, "%!") {
				t.Errorf("%s: the finding lacks its evidence or a next step: %+v", test.why, f)
			}
		}
	}
}

func TestOnlyASilentVoterIsToBeRestarted(t *testing.T) {
	for _, silent := range []bool{true, false} {
		found := Find(Evidence{Unit: "k3s.service", Voters: []Voter{{Name: "h1", Silent: silent, Pauses: Times{9000: 1}}}})
		if len(found) != 1 || found[0].Next.Has("systemctl", "restart") != silent {
			t.Errorf("silent %v: %+v", silent, found)
		}
	}
}
