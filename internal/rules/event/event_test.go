package event

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"suffrage/membership"
	"suffrage/membership/rollout"
)

func minute(n int) time.Time { return midnight.Add(time.Duration(n) * time.Minute) }

// roundAt is a steady round with the voters h1 to h3 and the standby h4.
func roundAt(n int) Round {
	r := Round{Inputs: membership.Inputs{Now: minute(n)}, Decision: decision("")}
	r.Decision.At = minute(n)
	for i, name := range []string{"h1", "h2", "h3", "h4"} {
		r.Inputs.View.Hosts = append(r.Inputs.View.Hosts, membership.Host{Name: name})
		if i < 3 {
			r.Inputs.View.Members = append(r.Inputs.View.Members, membership.Member{ID: name, Host: name})
		}
	}
	return r
}

func expect(t *testing.T, events []Event, want ...string) {
	t.Helper()
	var got []string
	for _, e := range events {
		if !e.Minor {
			got = append(got, fmt.Sprintf("%s %v %s%s", e.Kind, e.Hosts, e.Text, map[bool]string{true: " !"}[e.Warning]))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestMaintenance(t *testing.T) {
	var s Stream
	take := func(n int, host string, since int) []Event {
		r := roundAt(n)
		r.Inputs.Downtime = &membership.Downtime{Host: host, By: "anna", Reason: "new SSD", Since: minute(since), Until: minute(since + 60)}
		return s.Take(r)
	}
	expect(t, take(0, "h2", 0), "MaintenanceBegun [h2] in maintenance until 2026-07-01T01:00:00Z, by anna: new SSD")
	outage := roundAt(1)
	outage.Inputs.View.Error = "no quorum"
	expect(t, s.Take(outage))
	expect(t, take(2, "h2", 0))
	expect(t, take(30, "h2", 30), "MaintenanceBegun [h2] in maintenance until 2026-07-01T01:30:00Z, by anna: new SSD")
	expect(t, take(60, "h3", 60), "MaintenanceEnded [h2] maintenance ended", "MaintenanceBegun [h3] in maintenance until 2026-07-01T02:00:00Z, by anna: new SSD")
	expect(t, s.Take(roundAt(61)), "MaintenanceEnded [h3] maintenance ended")
}

func TestRollout(t *testing.T) {
	var s Stream
	request := rollout.Rollout{Work: rollout.RebootHost, By: "anna"}
	ro := rollout.New(roundAt(0).Inputs, request)
	take := func(n int, steps ...rollout.Step) []Event {
		for _, step := range steps {
			ro = ro.Done(step, minute(n), "", true)
		}
		r := roundAt(n)
		r.Rollout = new(ro)
		return s.Take(r)
	}
	type step = rollout.Step
	expect(t, take(0), "RolloutBegun [h1 h2 h3] rollout reboot begun, by anna")
	expect(t, s.Take(roundAt(1))) // the rollout could not be read
	expect(t, take(2, step{Do: rollout.MoveBegin, Host: "h4"}, step{Do: rollout.MoveStop, Host: "h4", Why: "h4 is not back"}),
		"RolloutEnded [h1 h2 h3 h4] rollout reboot stopped: 0 of 4 hosts done; h4 is not back !")
	ro = ro.Continue(rollout.New(roundAt(3).Inputs, request))
	expect(t, take(3), "RolloutBegun [h1 h2 h3] rollout reboot continued, by anna")
	expect(t, take(4, step{Do: rollout.MoveBack, Host: "h4"}, step{Do: rollout.MoveDone, Host: "h4"}),
		"RolloutProgressed [h4] healthy after rollout reboot")
	expect(t, take(5, step{Do: rollout.MoveEnd}), "RolloutEnded [h1 h2 h3] rollout reboot done: 1 of 4 hosts done")
	s = Stream{}
	expect(t, take(20)) // too old for a new controller
}

// An operation is in the history and in the journal for a moment, and in neither during an outage.
func TestOperationIsReportedOnce(t *testing.T) {
	var s Stream
	op := membership.Operation{ID: "op", Out: "h3", In: "h4", By: "anna", Steps: []membership.StepRecord{{Name: "join"}}, Outcome: membership.Completed, Ended: minute(0)}
	r, outage := roundAt(0), roundAt(0)
	r.Inputs.Open, r.Inputs.Operations, outage.Inputs.View.Error = &op, []membership.Operation{op}, "no quorum"
	expect(t, slices.Concat(s.Take(r), s.Take(outage), s.Take(r)), "OperationBegun [h3 h4] swap h3 → h4 begun, requested by anna",
		"StepBegun [h3 h4] swap h3 → h4: join (op)", "OperationEnded [h3 h4] swap h3 → h4 completed (op)")
}

func TestBetweenIsPureAndIDsAreStable(t *testing.T) {
	busy := func(n int, zone *time.Location) Round {
		r, at := roundAt(n), minute(1).In(zone)
		r.Decision.Kind, r.Decision.Since = membership.Refused, at
		r.Decision.Refusals = []membership.Refusal{{Code: membership.Paused, Since: at}}
		r.Inputs.Policy.Paused = &membership.Say{Value: true, At: at}
		r.Inputs.Downtime = &membership.Downtime{Host: "h2", Since: at}
		return r
	}
	before := State{}.Next(roundAt(0))
	first := Between(before, before.Next(busy(2, time.UTC)))
	if !reflect.DeepEqual(before, State{}.Next(roundAt(0))) {
		t.Error("the earlier state was changed")
	}
	other := new(Stream).Take(busy(3, time.FixedZone("east", 3600)))
	if len(first) != 4 || !slices.EqualFunc(first, other, func(a, b Event) bool { return a.ID == b.ID }) {
		t.Errorf("one controller has %v\nanother has %v", first, other)
	}
}
