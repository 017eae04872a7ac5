package action

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

// newClient returns the client of a real etcd, in a fleet with agents.
func newClient(t *testing.T) *fleet.Client {
	t.Helper()
	s := settings.Default()
	s.Host, s.Dir, s.Etcd.Endpoints = "h1", t.TempDir(), membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	s.Etcd.Timeout = fitness.Duration(20 * time.Second)
	if err := os.WriteFile(s.KeyFile(), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := fleet.New(s, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// activeState returns the state of a model fleet in mode active.
func activeState(model pagetest.Fleet, now time.Time) fleet.State {
	s := model.Look(now)
	s.Inputs.Policy.Mode = membership.Active
	for i := range s.Inputs.View.Hosts {
		h := &s.Inputs.View.Hosts[i]
		h.Facts.Server = &fitness.ServerFacts{Role: "standby", Running: s.Inputs.View.Role(h.Name) != "standby"}
	}
	return s
}

// replaceMember gives h3 another member, as if it had left and joined again.
func replaceMember(in *membership.Inputs) {
	in.View.Members[2].ID = "abc"
	for i := range in.View.Members {
		in.View.Members[i].Opinion = sortedVoters(in.View)
	}
}

func fixedState(s fleet.State) StateFunc {
	return func(context.Context) (fleet.State, error) { return s, nil }
}

type planFunc = func(context.Context, *fleet.Client, StateFunc) (Preview, error)

func planOf[R any](a Action[R]) planFunc {
	return func(ctx context.Context, f *fleet.Client, read StateFunc) (Preview, error) {
		return Plan(ctx, f, a, read)
	}
}

func TestDigestCoversTheChangeAndNoFigures(t *testing.T) {
	f, now, anna := newClient(t), time.Now(), Actor{By: "anna"}
	rollout := rollout.Rollout{Work: rollout.RebootHost, For: fitness.Duration(time.Hour)}
	for name, tt := range map[string]struct {
		plan   planFunc
		change func(*membership.Inputs)
	}{
		"swap":     {planOf(&Operation{Request: membership.Request{Out: "h3", In: "h4", By: "anna", At: now}}), replaceMember},
		"target 5": {planOf(&SetTarget{Request: membership.Request{Target: 5, By: "anna", At: now}}), replaceMember},
		"target 1": {planOf(&SetTarget{Request: membership.Request{Target: 1, By: "anna", At: now}}), replaceMember},
		"mode":     {planOf(SetMode{Mode: membership.Active}), func(in *membership.Inputs) { in.Policy.Placement = membership.PlaceBest }},
		"rollout":  {planOf(&StartRollout{Actor: anna, Rollout: rollout}), func(in *membership.Inputs) { in.View.Hosts[4].Name = "h9" }},
		"defrag": {planOf(&Defragment{StartRollout: StartRollout{Actor: anna, Rollout: rollout}}), func(in *membership.Inputs) {
			*in = activeState(pagetest.Fleet{Voters: 5}, now).Inputs
		}},
	} {
		t.Run(name, func(t *testing.T) {
			digest := func(s fleet.State) string {
				t.Helper()
				p, err := tt.plan(t.Context(), f, fixedState(s))
				if err != nil {
					t.Fatalf("%v: %#v", err, err)
				}
				return p.Digest
			}
			shown := digest(activeState(pagetest.Fleet{}, now))
			later := activeState(pagetest.Fleet{Slow: "h1", Delay: 0.02}, now.Add(time.Hour))
			later.Inputs.View.Members[0].DBSize += 1 << 20
			if digest(later) != shown {
				t.Error("the digest depends on the time or on measurements")
			}
			if tt.change(&later.Inputs); digest(later) == shown {
				t.Error("another change has the same digest")
			}
		})
	}
}

func TestApplyConfirmedChecksAgain(t *testing.T) {
	f := newClient(t)
	a := &Operation{Request: membership.Request{Out: "h3", In: "h4", By: "anna"}}
	shown, err := Plan(t.Context(), f, a, fixedState(activeState(pagetest.Fleet{}, time.Now())))
	if err != nil {
		t.Fatal(err)
	}
	apply := func(change func(*membership.Inputs)) error {
		s := activeState(pagetest.Fleet{}, time.Now())
		change(&s.Inputs)
		_, err := ApplyConfirmed(t.Context(), f, a, fixedState(s), shown.Digest)
		if stored, readErr := etcd.LoadRequest(t.Context(), f.KV); readErr != nil || (stored != nil) != (err == nil) {
			t.Fatalf("after %v the request is %v, %v", err, stored, readErr)
		}
		return err
	}
	if err := apply(replaceMember); !errors.Is(err, ErrPlanChanged) {
		t.Errorf("another member: %v", err)
	}
	if err := apply(func(in *membership.Inputs) { in.Policy.Paused = &membership.Say{Value: true} }); !errors.As(err, new(*RefusedError)) {
		t.Errorf("paused: %v", err)
	}
	if err := apply(func(*membership.Inputs) {}); err != nil {
		t.Error(err)
	}
}

// The host has left and joined again since the first preview named its member.
func TestRemovalKeepsItsMember(t *testing.T) {
	f, state := newClient(t), activeState(pagetest.Fleet{}, time.Now())
	a, first := &Operation{Request: membership.Request{Dead: "h3", By: "anna"}}, state.Inputs.View.Members[2].ID
	if _, _, err := a.Prepare(t.Context(), f, fixedState(state)); errors.Is(err, ErrPlanChanged) || a.Request.Member != first {
		t.Fatalf("the request names member %q, want %q: %v", a.Request.Member, first, err)
	}
	replaceMember(&state.Inputs)
	if _, _, err := a.Prepare(t.Context(), f, fixedState(state)); !errors.Is(err, ErrPlanChanged) || a.Request.Member != first {
		t.Errorf("the request names member %q, want %q: %v", a.Request.Member, first, err)
	}
}

func TestOnlyAnUnansweredWriteHasAnUnknownOutcome(t *testing.T) {
	f := newClient(t)
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	unknown := func(_ any, err error) bool { return errors.As(err, new(fleet.OutcomeUnknownError)) }
	mark := SetMark{Actor: Actor{By: "anna"}, Host: "h1", Kind: MarkKinds[0]}
	swap := &Operation{Request: membership.Request{Out: "h3", In: "h4", By: "anna"}}
	if !unknown(mark.Apply(expired, f)) || !unknown(swap.storeRequest(expired, f, membership.Inputs{})) || !unknown(SetPause{}.Apply(expired, f)) {
		t.Error("a write that timed out has a known outcome")
	}
	if p, err := Plan(expired, f, mark, fixedState(fleet.State{})); err == nil || unknown(p, err) {
		t.Errorf("a plan that timed out: %#v", err)
	}
}
