package diagnosis_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/event"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

const second = fitness.Duration(time.Second)

var now = time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)

// A change happens to a healthy fleet beside K3s. Unless it says otherwise, it happens to h3.
type change func(*membership.Inputs)

func reports(s fitness.Symptoms) change {
	return func(in *membership.Inputs) { in.View.Hosts[2].Facts.Symptoms = &s }
}

func peersReport(loss fitness.PacketLoss) change {
	return func(in *membership.Inputs) {
		for i := range 2 {
			in.View.Hosts[i].Facts.Symptoms = &fitness.Symptoms{Losses: []fitness.PacketLoss{loss}}
		}
	}
}

func reads(signal fitness.Signal, median, figure fitness.Figure) change {
	return func(in *membership.Inputs) {
		for i := range in.Readings {
			if r := &in.Readings[i]; r.Signal == signal && (r.Host == "h3" || r.Peer == "h3") {
				if r.Band, r.P50, r.Figure = fitness.Over, median, figure; median == fitness.Inf {
					r.LostNow = fitness.WindowSize
				}
			}
		}
	}
}

func silent(connection string) change {
	return func(in *membership.Inputs) {
		m := &in.View.Members[2]
		m.Responding, m.Leader, m.RaftTerm, m.Connection = false, "", 0, connection
	}
}

func fsyncHangs(in *membership.Inputs) {
	in.View.Hosts[2].Facts.Probes = []fitness.ProbeStatus{{Name: string(fitness.WALFsync), Seconds: 5}}
}

func wasAbsent(c fitness.Cause) change {
	return func(in *membership.Inputs) {
		in.View.Hosts[2].Absences = []fitness.Absence{{From: now.Add(-time.Minute), To: now.Add(-time.Second), Cause: c}}
	}
}

func behind(in *membership.Inputs)      { in.View.Members[2].Responding = false }
func leaderless(in *membership.Inputs)  { behind(in); in.View.Members[2].Leader = "" }
func noAgent(in *membership.Inputs)     { in.View.Hosts[2].Reachable = false }
func justStarted(in *membership.Inputs) { in.View.Hosts[2].Facts.Member.Started = now.UnixMicro() }
func maintenance(in *membership.Inputs) {
	in.Downtime = &membership.Downtime{Host: "h3", Until: now.Add(time.Hour)}
}
func regrade(in *membership.Inputs) {
	in.Open = &membership.Operation{Regrade: "h3", To: fitness.EtcdOnly}
}

func k3sCrashes(in *membership.Inputs) {
	in.View.Hosts[2].Facts.K3sProblems = []fitness.K3sProblem{{Code: distro.K3sCrashing, Next: "read its log"}}
}

var (
	refused, stuck = silent(membership.ConnectionRefused), silent(membership.ConnectionStuck)
	hung           = reports(fitness.Symptoms{Hung: 30 * second, LongestPause: 30 * second, Paused: 0.5, Load: fitness.Load{CPU: 0.9}})
	crashes        = reports(fitness.Symptoms{Restarts: 4})
	lossy          = peersReport(fitness.PacketLoss{Peer: "h3", Sent: 200, Lost: 20})
	noPings        = reads(fitness.RTT, fitness.Inf, fitness.Inf)
)

func pauses(l fitness.Load) change {
	return reports(fitness.Symptoms{Paused: 0.6, LongestPause: second / 5, Load: l})
}

func stalls(n int) change {
	return reports(fitness.Symptoms{Stalls: []fitness.DiskStall{{Signal: fitness.WALFsync, Count: n, Over: 2 * second}}})
}

// situations have the cause on h3, and the words that must come before remove-dead.
var situations = []struct {
	name, cause, remedy string
	changes             []change
}{
	{"healthy", "", "", nil},
	{"only busy", "", "", []change{reads(fitness.CPUPressure, 0.95, 0.95)}},
	{"one long wait on a busy host", "", "", []change{reports(fitness.Symptoms{LongestPause: 3 * second, Load: fitness.Load{CPU: 1}})}},
	{"many", "processor", "", []change{reports(fitness.Symptoms{Paused: 0.8, LongestPause: 3 * second, Load: fitness.Load{CPU: 1}})}},
	{"a slow disk", "slow-disk", "", []change{reads(fitness.WALFsync, 0.04, 0.06)}},
	{"a slow tail", "slow-disk", "", []change{reads(fitness.BackendCommit, 0.004, 0.06)}},
	{"one stall", "disk-stalls", "", []change{stalls(1)}},
	{"many stalls", "disk-stalls", "", []change{stalls(150)}},
	{"a write never ends", "disk-stalls", "kernel log", []change{behind, fsyncHangs}},
	{"a slow link", "slow-link", "", []change{reads(fitness.RTT, 0.6, 0.7)}},
	{"a lossy link", "lossy-link", "", []change{lossy}},
	{"one lost packet", "", "", []change{peersReport(fitness.PacketLoss{Peer: "h3", Sent: 200, Lost: 1})}},
	{"loss is no wrong MTU", "lossy-link", "cable", []change{lossy, stuck, noAgent}},
	{"a blocked port", "cut-off", "2380", []change{leaderless}},
	{"restarts behind that port", "cut-off", "2380", []change{silent(""), reports(fitness.Symptoms{Leaderless: 30 * second, Restarts: 2})}},
	{"a stuck handshake", "cut-off", "MTU", []change{stuck, noAgent}},
	{"lost large pings", "cut-off", "MTU", []change{silent(""), noAgent, noPings, peersReport(fitness.PacketLoss{Peer: "h3", LargeLost: 3})}},
	{"behind its leader", "", "h3's etcd runs", []change{behind}},
	{"starved", "processor", "", []change{pauses(fitness.Load{CPU: 0.9})}},
	{"swapping", "memory", "", []change{pauses(fitness.Load{CPU: 0.9, SwapIns: 3000})}},
	{"pauses without a shortage", "unknown", "", []change{pauses(fitness.Load{})}},
	{"a hang", "hangs", "systemctl restart k3s", []change{silent(""), hung}},
	{"starved for long", "processor", "busy pods",
		[]change{silent(""), reports(fitness.Symptoms{Hung: 9 * second, Load: fitness.Load{Queued: 0.9}})}},
	{"killed for memory", "memory restarts", "more memory",
		[]change{refused, reports(fitness.Symptoms{Restarts: 3, Load: fitness.Load{MemoryUsed: 0.99}})}},
	{"a crash loop", "restarts", "journalctl -u k3s", []change{refused, crashes}},
	{"K3s ends before etcd starts", "", "read its log", []change{refused, k3sCrashes}},
	{"one crash", "restarts", "", []change{wasAbsent(fitness.Restarted), reads(fitness.Stability, 0, 1)}},

	{"stopped", "", "", []change{refused}},
	{"stopped on a lossy link", "lossy-link", "", []change{refused, lossy}},
	{"K3s crashes after a stall", "disk-stalls", "read its log", []change{refused, stalls(1), k3sCrashes}},
	{"silent after a stall", "disk-stalls", "systemctl status", []change{silent(""), stalls(1)}},
	{"stopped after a hang", "", "", []change{refused, hung}},
	{"asleep, with an old report", "", "", []change{silent(""), hung, noAgent, lossy, noPings}},
	{"just awake", "", "h3's etcd runs", []change{leaderless, wasAbsent(fitness.Stalled)}},
	{"just started", "", "h3's etcd runs", []change{leaderless, justStarted}},
	{"in maintenance", "", "", []change{silent(""), hung, lossy, maintenance}},
	{"after maintenance", "", "", []change{crashes, reads(fitness.Stability, 0, 1)}},
	{"restarted by an operation", "", "", []change{refused, crashes, regrade}},
}

func fleetAfter(changes []change) membership.Inputs {
	in := pagetest.Fleet{Hosts: 4, K3s: true}.Look(now).Inputs
	for _, change := range changes {
		change(&in)
	}
	return in
}

func TestFindNamesHostAndCause(t *testing.T) {
	for _, s := range situations {
		found := diagnosis.Find(fleetAfter(s.changes))
		var causes []string
		for _, f := range diagnosis.About(found, "h3") {
			causes = append(causes, string(f.Cause))
		}
		if len(causes) != len(found) || strings.Join(causes, " ") != s.cause {
			t.Errorf("%s: got %+v, want %q", s.name, found, s.cause)
		}
	}
}

// An agent reports no samples, so a finding may quote only the figures of its report.
func TestFindingsQuoteWhatWasMeasured(t *testing.T) {
	overruled := func(in *membership.Inputs) {
		for i := range in.Readings {
			in.Readings[i].Probe = new(fitness.Figure(0.004))
		}
	}
	longPauses := reports(fitness.Symptoms{Paused: 0.83, LongestPause: 4 * second, Load: fitness.Load{CPU: 1}})

	for want, changes := range map[string][]change{
		"150 fsyncs took over 2 s.": {stalls(150)},
		"More than one in 100 fsyncs takes over 3 s, at least 300 times etcd's guidance of 10 ms. Most of them are faster.": {
			reads(fitness.WALFsync, 0.002, 3)},
		"By etcd's own count, more than one in 100 fsyncs takes over 512 ms, at least 51 times etcd's guidance of 10 ms.": {
			reads(fitness.WALFsync, 0.002, 0.512), overruled},
		"Processes waited for a processor 100% of the time. etcd stood still for 83% of the time.": {longPauses},
	} {
		if found := diagnosis.Find(fleetAfter(changes)); len(found) != 1 || found[0].Evidence != want {
			t.Errorf("got %+v, want %q", found, want)
		}
	}
}

// Only a voter that keeps crashing may have lost its data. All others are repaired, and not removed.
func TestRemedyComesBeforeRemoval(t *testing.T) {
	for _, s := range situations {
		in := fleetAfter(s.changes)
		next := diagnosis.Quorum(in).Next
		if s.remedy == "" {
			if usual := diagnosis.Finish(in, quorum.ServiceOf(in).NextStep()).Plain(); next != usual {
				t.Errorf("%s: got %q, want %q", s.name, next, usual)
			}
			continue
		}
		notices := event.Round{Inputs: in, Decision: membership.Decide(in)}.Findings().Problems
		for _, said := range []string{next, fmt.Sprint(notices[0].Next)} {
			before, _, removes := strings.Cut(said, "remove-dead")
			if !strings.Contains(before, s.remedy) || strings.Contains(said, "switch h3 on") {
				t.Errorf("%s: %q does not begin with %q", s.name, said, s.remedy)
			}
			if crashes := s.cause == "restarts" || strings.Contains(said, "keeps crashing"); removes != crashes {
				t.Errorf("%s: it offers a removal: %t, in %q", s.name, removes, said)
			}
		}
	}
}

func TestSymptomsMoveNoVote(t *testing.T) {
	for _, s := range situations {
		for _, placement := range []membership.Placement{"", membership.PlaceBest} {
			with, without := fleetAfter(s.changes), fleetAfter(s.changes)
			with.Policy.Mode, with.Policy.Placement = membership.Active, placement
			without.Policy = with.Policy
			for i := range without.View.Members {
				without.View.Hosts[i].Facts.Symptoms, without.View.Members[i].Connection = nil, ""
			}
			if got, want := membership.Decide(with), membership.Decide(without); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: the decision is %s, and without the symptoms %s", s.name, got, want)
			}
		}
	}
}

func TestStoppingVotersAreNoFaultOfTheNetwork(t *testing.T) {
	for connection, isBlamed := range map[string]bool{"": true, membership.ConnectionRefused: false} {
		in := fleetAfter([]change{silent(connection)})
		in.View.Members[1].Responding, in.View.Members[1].RaftTerm = false, 0
		if next := diagnosis.Quorum(in).Next; strings.Contains(next, "network") != isBlamed || strings.Contains(next, "remove-dead") {
			t.Errorf("connection %q: %s", connection, next)
		}
	}
}
