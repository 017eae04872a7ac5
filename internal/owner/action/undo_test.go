package action

import (
	"errors"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

func TestUndoReplacesAStopOfItsOperation(t *testing.T) {
	ctx, f, state := t.Context(), newClient(t), activeState(pagetest.Fleet{Open: true}, time.Now())
	id := state.Inputs.Open.ID
	if _, err := updatePolicy(ctx, f, func(p *etcd.Policy) { p.Stop = &membership.Stop{Operation: id, By: "ben"} }); err != nil {
		t.Fatal(err)
	}
	shown, err := Plan(ctx, f, &Undo{}, fixedState(state))
	effects := strings.Join(shown.Effects, "\n")
	if err != nil || !strings.Contains(effects, "h3 keeps its vote, and h4 ends as a standby") || !strings.Contains(effects, "To prevent that: suffrage pause") {
		t.Fatalf("%s, %v", effects, err)
	}
	later := activeState(pagetest.Fleet{Open: true}, time.Now())
	later.Inputs.Open.ID = "the next one"
	if _, err := ApplyConfirmed(ctx, f, &Undo{}, fixedState(later), shown.Digest); !errors.Is(err, ErrPlanChanged) {
		t.Errorf("the confirmation covers another operation: %v", err)
	}
	if _, err := ApplyConfirmed(ctx, f, &Undo{Actor: Actor{By: "anna"}}, fixedState(state), shown.Digest); err != nil {
		t.Fatal(err)
	}
	stored, err := etcd.LoadPolicy(ctx, f.KV)
	var p membership.Policy
	if stored.Fill(&p); err != nil || p.Stop != nil || p.Undo == nil || p.Undo.Operation != id || p.Undo.By != "anna" {
		t.Errorf("stop %+v, undo %+v, %v", p.Stop, p.Undo, err)
	}
}

func TestRolloutsMentionAPause(t *testing.T) {
	f, state := newClient(t), activeState(pagetest.Fleet{Paused: true}, time.Now())
	reboot := StartRollout{Actor: Actor{By: "ben"}, Rollout: rollout.Rollout{Work: rollout.RebootHost, For: fitness.Duration(time.Hour)}}
	for _, a := range []Action[*rollout.Rollout]{&reboot, &Defragment{StartRollout: reboot}} {
		if p, err := Plan(t.Context(), f, a, fixedState(state)); err != nil || !strings.Contains(p.Report, "Suffrage is paused by anna@laptop") {
			t.Errorf("%T: %q, %v", a, p.Report, err)
		}
	}
}

func TestReadPauseNote(t *testing.T) {
	f := newClient(t)
	for _, paused := range []bool{true, false} {
		if _, err := (SetPause{Actor: Actor{By: "anna"}, Paused: paused}).Apply(t.Context(), f); err != nil {
			t.Fatal(err)
		}
		if note := ReadPauseNote(t.Context(), f); strings.HasPrefix(note, "Suffrage is paused by anna") != paused {
			t.Errorf("paused is %t, and the note is %q", paused, note)
		}
	}
}
