package action

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/retention"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
	"suffrage/snapshots"
)

// newOneVoterClient returns a client that can read the state of its real etcd. No agent answers.
func newOneVoterClient(t *testing.T) *fleet.Client {
	t.Helper()
	s := newClient(t).Settings
	s.Etcd.Timeout = fitness.Duration(20 * time.Second)
	key, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	_, endpoint, _ := strings.Cut(s.Etcd.Endpoints[0], "://")
	roster, err := identity.NewRoster([]identity.RosterHost{{Name: "h1", Address: netip.MustParseAddrPort(endpoint).Addr(), Fingerprint: key.Fingerprint()}})
	if err != nil {
		t.Fatal(err)
	}
	f, err := fleet.New(s, key, roster, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func newestEntry(t *testing.T, f *fleet.Client) string {
	t.Helper()
	words, err := etcd.LogEntries(t.Context(), f.KV, 1)
	if err != nil {
		t.Fatal(err)
	}
	if len(words) == 0 {
		return ""
	}
	return words[0].What
}

func errorOf[R any](_ R, err error) error { return err }

// Each action is a new value here, so its Prepare cannot rely on an earlier call.
func TestApplyNeedsNoPlan(t *testing.T) {
	ctx, f, anna := t.Context(), newOneVoterClient(t), Actor{By: "anna"}
	refuses := func(want string, err error) {
		t.Helper()
		if stored := newestEntry(t, f); !strings.Contains(fmt.Sprint(err), want) || stored != "" {
			t.Errorf("got %v and the entry %q, want the error %q", err, stored, want)
		}
	}
	rollout := StartRollout{Actor: anna, Rollout: rollout.Rollout{Work: rollout.RebootHost, For: fitness.Duration(time.Hour)}}
	refuses("would be refused", errorOf(Apply(ctx, f, &Operation{Request: membership.Request{Out: "h1", In: "h2", By: "anna"}})))
	refuses(ErrPlanChanged.Error(), errorOf(Apply(ctx, f, &Operation{Request: membership.Request{Dead: "h1", Member: "abc", By: "anna"}})))
	refuses("there is no operation", errorOf(Apply(ctx, f, &Retry{Actor: anna, ID: "op-1"})))
	refuses("nothing was requested", errorOf(Apply(ctx, f, &SetTarget{Request: membership.Request{Target: 3, By: "anna"}})))
	refuses("cannot do without h1", errorOf(Apply(ctx, f, new(rollout))))
	refuses("cannot be defragmented now", errorOf(Apply(ctx, f, &Defragment{StartRollout: rollout})))
	refuses(ErrNothingToDo.Error(), errorOf(Apply(ctx, f, &RepairDatabase{Actor: anna, Record: true})))
	refuses("leave --drain out", errorOf(SetMode{Actor: anna, Mode: membership.Active, Drain: new(true)}.Apply(ctx, f)))
	refuses(`no operation "op-1" is open`, errorOf(Apply(ctx, f, StopOperation{Actor: anna, ID: "op-1"})))
	refuses("no operation is open", errorOf(Apply(ctx, f, &Undo{Actor: anna})))

	stores := func(want string, err error) {
		t.Helper()
		if stored := newestEntry(t, f); err != nil || stored != want {
			t.Errorf("got %v and the entry %q, want the entry %q", err, stored, want)
		}
	}
	stores("host eligible h1", errorOf(Apply(ctx, f, SetMark{Actor: anna, Host: "h1", Kind: MarkKinds[0]})))
	stores("mode active", errorOf(Apply(ctx, f, SetMode{Actor: anna, Mode: membership.Active})))
	stores("target 1", errorOf(Apply(ctx, f, &SetTarget{Request: membership.Request{Target: 1, By: "anna"}})))
	stores("pause", errorOf(Apply(ctx, f, SetPause{Actor: anna, Paused: true})))
}

// phraseAction is an action that wants a phrase. It counts its commits.
type phraseAction struct{ commits int }

func (a *phraseAction) Prepare(context.Context, *fleet.Client, StateFunc) (Preview, Commit[int], error) {
	return Preview{Phrase: "keep only h1", Digest: Digest("h1")}, func() (int, error) { a.commits++; return a.commits, nil }, nil
}

func TestPlanWithAPhraseNeedsItsDigest(t *testing.T) {
	a := &phraseAction{}
	if _, err := Apply(t.Context(), nil, a); !errors.Is(err, ErrPlanChanged) || a.commits != 0 {
		t.Errorf("without a digest: %d commits, %v", a.commits, err)
	}
	if commits, err := ApplyConfirmed(t.Context(), nil, a, nil, Digest("h1")); err != nil || commits != 1 {
		t.Errorf("with the digest: %d commits, %v", commits, err)
	}
}

// An external etcd needs a snapshot first, and the rollout has to name it.
func TestAnotherValueAppliesAConfirmedRollout(t *testing.T) {
	f, read := newClient(t), fixedState(activeState(pagetest.Fleet{}, time.Now()))
	f.Settings.Flavour = membership.External
	start := StartRollout{Actor: Actor{By: "anna"}, Rollout: rollout.Rollout{For: fitness.Duration(time.Hour)}}
	start.Save = saveFirstSnapshot
	shown, err := Plan(t.Context(), f, &Defragment{StartRollout: start}, read)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	f.Progress = func(line string) {
		if !strings.Contains(line, "Waiting for etcd") {
			cancel() // no controller would end the rollout
		}
	}
	_, applyErr := ApplyConfirmed(ctx, f, &Defragment{StartRollout: start}, read, shown.Digest)
	r, err := f.Rollout(t.Context())
	if r == nil || r.Work != rollout.Defragment || len(r.Hosts) != 3 || r.By != "anna" || r.Snapshot != "first.db" {
		t.Errorf("stored %+v: %v", r, errors.Join(applyErr, err))
	}
}

// Without agents these two actions do their work in this process.
func TestDatabaseActionsNeedNoPlan(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	s, anna := settings.Default(), Actor{By: "anna"}
	s.Host, s.Dir, s.Flavour, s.Etcd.Timeout = "h1", t.TempDir(), membership.External, fitness.Duration(20*time.Second)
	s.Etcd.Endpoints = membertest.New(t, membertest.Options{Size: 1, Quota: 8 << 20}).Endpoints()
	f, err := fleet.New(s, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	membertest.Fill(t, f.KV)
	if r, err := Apply(t.Context(), f, &RepairDatabase{Actor: anna, Record: true}); err != nil || newestEntry(t, f) != "db repair" {
		t.Fatalf("the repair: %+v, %v", r, err)
	}
	if err := lease.Create(t.Context(), f.Lease, s.Controller.Lease.Duration); err != nil {
		t.Fatal(err)
	}
	defrag := &Defragment{StartRollout: StartRollout{Actor: anna, Save: saveFirstSnapshot}}
	defrag.Rollout = rollout.Rollout{For: fitness.Duration(time.Minute), AllowPause: true}
	if r, err := Apply(t.Context(), f, defrag); err != nil || r.State != rollout.Done {
		t.Errorf("the defragmentation: %+v, %#v", r, err)
	}
}

func saveFirstSnapshot(from string, _ retention.Kind) (saved snapshots.Saved, err error) {
	if from == "" {
		return saved, os.ErrInvalid
	}
	saved.Path = "first.db"
	return saved, nil
}
