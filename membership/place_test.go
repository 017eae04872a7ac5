package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
)

// applyPlacement is apply for the lines about records and destinations.
func (f *fleet) applyPlacement(w []string) error {
	span := func(s string) time.Duration { return time.Duration(sampled(fitness.RTT, s) * float64(time.Second)) }
	switch w[0] {
	case "best":
		f.in.Policy.Placement = PlaceBest
	case "limits":
		f.in.Policy.Placement = PlaceByLimits
	case "delays": // delays OF-H1 OF-H2...: a round trip is the sum of two; hosts without one have 0.2ms
		delays := append(w[1:], slices.Repeat([]string{"0.2ms"}, len(f.in.View.Hosts))...)
		for i, x := range f.in.View.Hosts {
			for j, y := range f.in.View.Hosts[:i] {
				if f.series[reading{fitness.RTT, x.Name, y.Name}] != "" {
					f.ping(x.Name, y.Name, "300x"+(span(delays[i])+span(delays[j])).String())
				}
			}
		}
	case "days": // every signal has been for two days as it was at first
		for k, runs := range f.series {
			if _, value, _ := strings.Cut(strings.Fields(runs)[0], "x"); k.signal.Spec().Recorded() {
				f.records[k] = fmt.Sprint(fitness.RecordSize, "x", value)
			}
		}
	case "recorded-for": // recorded-for WINDOWS HOST...: as days, for the signals of these hosts
		for k, runs := range f.series {
			_, value, _ := strings.Cut(strings.Fields(runs)[0], "x")
			if k.signal.Spec().Recorded() && (slices.Contains(w[2:], k.host) || slices.Contains(w[2:], k.peer)) {
				f.records[k] = w[1] + "x" + value
			}
		}
	case "record": // record SIGNAL HOST RUNS: of windows; for rtt with all peers
		for k := range f.series {
			if k.signal == fitness.Signal(w[1]) && (k.host == w[2] || k.peer == w[2]) {
				f.records[k] = strings.Join(w[3:], " ")
			}
		}
	case "absent", "unready", "restarted": // absent HOST FOR AGO...
		h := f.host(w[1])
		cause := map[string]fitness.Cause{"absent": fitness.Stalled, "unready": fitness.NotReady, "restarted": fitness.Restarted}[w[0]]
		for _, ago := range w[3:] {
			to := f.in.Now.Add(-span(ago))
			h.Absences = append(h.Absences, fitness.Absence{From: to.Add(-span(w[2])), To: to, Cause: cause})
		}
	case "asleep": // asleep HOST: for an hour, and only the other hosts remember it
		for _, line := range []string{"silent " + w[1] + " 1h", "agent " + w[1] + " 1h", "rtt " + w[1] + " * 300xlost"} {
			f.apply(line)
		}
		maps.DeleteFunc(f.series, func(k reading, _ string) bool { return k.host == w[1] })
	case "ram": // ram TOTAL AVAILABLE HOST...
		for _, host := range w[3:] {
			f.host(host).Facts.MemoryTotal, f.series[reading{fitness.Memory, host, ""}] = size(w[1]), "300x"+w[2]
		}
	case "k3s-problem": // k3s-problem HOST CODE|none
		facts := &f.host(w[1]).Facts
		facts.K3sProblems = append(facts.K3sProblems, fitness.K3sProblem{Code: w[2],
			FailsStart: !slices.Contains([]string{"token-ignored", k3sOffCode, restartPendingCode}, w[2]),
			Text:       "K3s on " + w[1] + " has the problem " + w[2], Next: "repair K3s on " + w[1]})
		if w[2] == "none" {
			facts.K3sProblems = nil
		}
	case "pauses": // pauses HOST SHARE: its etcd stands still
		f.host(w[1]).Facts.Symptoms = &fitness.Symptoms{Paused: sampled(fitness.CPUPressure, w[2])}
	case "thrashes": // thrashes HOST: it swaps, and waits for memory
		f.host(w[1]).Facts.Symptoms = &fitness.Symptoms{Load: fitness.Load{Memory: 0.6, SwapIns: 900}}
	case "follows-quota": // follows-quota SIZE: etcd reports it, and the owner has set no limit
		f.followedQuota = size(w[1])
	case "load": // load HOST JSON: what its kernel has counted
		f.host(w[1]).Facts.Symptoms = &fitness.Symptoms{}
		return json.Unmarshal([]byte(strings.Join(w[2:], " ")), &f.host(w[1]).Facts.Symptoms.Load)
	case "steal": // steal HOST SHARE
		f.host(w[1]).Facts.System.Steal = sampled(fitness.CPUPressure, w[2])
	case "large-lost": // large-lost HOST PEER...
		lost := func(peer string) fitness.PacketLoss { return fitness.PacketLoss{Peer: peer, Sent: 100, LargeLost: 5} }
		f.host(w[1]).Facts.Symptoms = &fitness.Symptoms{Losses: each(w[2:], lost)}
	case "opened", "soaking": // the planned swap has its snapshot, or has reached its soak
		in := f.inputs()
		p, series := Decide(in).Plan, f.series
		f.series = map[reading]string{} // open would make the outgoing voter slow
		f.open(p.Out, p.In)
		f.series, f.in.Open.Figures = series, Begin(in, *p, 1, ByController, "").Figures
		if w[0] == "soaking" {
			f.joined(p.In, false, f.in.Now)
		}
	case "swapped": // swapped AGO: the planned swap was completed, and its new voter leads
		in := f.inputs()
		op := Begin(in, *Decide(in).Plan, uint64(len(in.Operations)+1), ByController, "")
		f.addMember(op.In)
		f.apply("removed " + op.Out)
		f.apply("leader " + op.In)
		op = End(f.in, op, Completed)
		op.Ended, op.WorstAfter = f.in.Now.Add(-span(w[1])), op.WorstBefore
		f.in.Operations, f.in.Previous = append(f.in.Operations, op), nil
	case "automatic": // automatic AGO OUT IN: a swap that the controller has completed; it changes no members
		err := f.apply("ended " + strings.Join(w[1:], " ") + " completed")
		return errors.Join(err, f.apply("swapped-by "+ByController))
	case "guest": // guest HOST...: virtual machines
		for _, host := range w[1:] {
			f.host(host).Facts.System.Guest = "kvm"
		}
	case "separate-machines": // the owner has said that no two hosts share one
		f.in.Policy.SeparateMachines = true
	case "node-zone": // node-zone HOST ZONE: the label of its Node
		f.host(w[1]).Node = &Node{Zone: w[2]}
		f.in.View.MergeZones()
	case "deleting": // deleting HOST: its Node
		f.host(w[1]).Node = &Node{Deleting: true}
	case "upgrade-plan": // upgrade-plan forbidden | unreadable | NAME HOST...: it would drain them after a change of roles
		plans := &UpgradePlans{Forbidden: w[1] == "forbidden"}
		if w[1] == "unreadable" {
			plans.Error = "no answer in time"
		}
		plans.Drains = each(w[2:], func(host string) UpgradeDrain { return UpgradeDrain{host, "system-upgrade/" + w[1]} })
		f.in.View.UpgradePlans = plans
	case "cleared": // cleared HOST: by the owner
		f.host(w[1]).Mark.Cleared = &Say{Value: true, By: "anna", At: f.in.Now}
	case "unstored": // the operations have no levels
		isLevel := func(d Datum) bool {
			return strings.HasPrefix(d.Name, "goal_incoming_") || strings.HasPrefix(d.Name, "goal_outgoing_")
		}
		for i := range f.in.Operations {
			f.in.Operations[i].Figures = slices.DeleteFunc(f.in.Operations[i].Figures, isLevel)
		}
	case "swapped-by": // swapped-by NAME: who began the last operation
		f.in.Operations[len(f.in.Operations)-1].By = w[1]
	case "disk": // disk RUNS WINDOWS HOST...: the fsyncs of the window, and those of the record, with commas between the runs
		for _, host := range w[3:] {
			k := reading{fitness.WALFsync, host, ""}
			f.series[k], f.records[k] = strings.ReplaceAll(w[1], ",", " "), strings.ReplaceAll(w[2], ",", " ")
		}
	default:
		return fmt.Errorf("no such line: %s", strings.Join(w, " "))
	}
	return nil
}

// record is the record of a reading, or nil if the script gave it none.
func (f *fleet) record(k reading, l fitness.Limit) *fitness.Record {
	if f.records[k] == "" {
		return nil
	}
	s := fitness.Series{Signal: k.signal,
		Summaries: each(samples(k.signal, f.records[k], f.in.Now), func(m fitness.Sample) fitness.Summary {
			return fitness.Summary{At: m.At, Mean: fitness.Figure(m.Value), Figure: fitness.Figure(m.Value)}
		})}
	return fitness.ReadRecord(s, fitness.Context{Now: f.in.Now, Period: testPeriod, Limit: l}, nil)
}

func TestOperationStoresItsGoal(t *testing.T) {
	want := Goal{Voters: []string{"h4", "h5", "h6"}, Beside: []string{"h5", "h6"},
		Tolerated: []fitness.Signal{fitness.Memory}, Gain: true, Partial: true, Best: true}
	reasons := []Datum{{Name: "rtt", Value: 0.2, Unit: "s", Peer: "h1"}}
	stored, err := json.Marshal(Begin(newFleet(3, 3).inputs(),
		Plan{Out: "h3", In: "h4", Figures: reasons, Goal: &want}, 1, ByController, ""))
	var op Operation
	if err != nil || json.Unmarshal(stored, &op) != nil {
		t.Fatal(err, string(stored))
	}
	if !reflect.DeepEqual(op.goal(), want) || !reflect.DeepEqual(op.Reasons(), reasons) {
		t.Errorf("goal %+v, reasons %+v", op.goal(), op.Reasons())
	}
}

func TestDestinationOutlastsABadWindow(t *testing.T) {
	f := newFleet(3, 3)
	f.apply("delays 70ms 80ms 90ms")
	f.apply("swapped 40m")
	f.apply("delays 40ms 80ms 90ms")
	f.ping("h5", "h6", "295x1ms 5x70ms")
	if d := Decide(f.inputs()); d.Plan == nil || !slices.Equal(d.Destination.Voters, []string{"h1", "h4", "h5"}) {
		t.Fatalf("want a plan that leaves out h6, got %s", d)
	}
	f.apply("swapped 20m")
	f.apply("delays 40ms 80ms 90ms")
	if d := Decide(f.inputs()); d.Plan == nil || d.Plan.Out != "h1" || d.Plan.In != "h6" {
		t.Errorf("want swap h1 → h6, got %s", d)
	}
}

func TestZoneTolerance(t *testing.T) {
	for zones, want := range map[string]int{"---": 1, "abc": 1, "aab": 0, "aaa": 0, "-----": 2,
		"abcde": 2, "aabbc": 1, "aa---": 1, "aaabc": 0, "aabcdef": 2, "aabbcde": 1} {
		f := newFleet(len(zones), 0)
		for i, zone := range zones {
			f.in.View.Hosts[i].Facts.Zone = strings.Trim(string(zone), "-")
		}
		if a := assess(f.in); a.zoneTolerance(a.voters) != want {
			t.Errorf("voters in the zones %s can lose %d, want %d", zones, a.zoneTolerance(a.voters), want)
		}
	}
}

func TestLeaderThatStopsHandsOverDespiteRecords(t *testing.T) {
	f := newFleet(3, 0)
	for _, line := range []string{"mode lead", "absent h2 30s 3h 2h 1h", "absent h3 30s 3h 2h 1h"} {
		f.apply(line)
	}
	if _, held := LeadTo(f.inputs(), "h2", "anna"); len(held) > 0 || LeaveTo(f.inputs(), "h1") == nil {
		t.Errorf("the leader stays: %v", held)
	}
}

// A new signal that ranks is not excused by another one that all voters miss.
func TestEachSignalRanksByItself(t *testing.T) {
	f := newFleet(3, 2)
	for _, host := range []string{"h1", "h2", "h3", "h4", "h5"} {
		f.series[reading{fitness.CPUPressure, host, ""}] = "300x80%"
	}
	a := assess(f.inputs())
	h5 := a.readingsOf("h5")
	h5.warnings = append(h5.warnings, &fitness.Reading{Signal: "temperature", Host: "h5", Band: fitness.Over, Figure: 1})
	if a.hasSeriousConcern("h4") || !a.hasSeriousConcern("h5") {
		t.Errorf("want only h5 to come last, got %+v and %+v", a.concernsAbout("h4"), a.concernsAbout("h5"))
	}
}
