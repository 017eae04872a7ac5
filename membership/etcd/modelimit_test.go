package etcd_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestConfigFileCannotRaiseTheMode(t *testing.T) {
	t.Parallel()
	kv := clientOf(t, membertest.New(t, membertest.Options{Size: 1}))
	const dryRun, lead, active = membership.DryRun, membership.LeadOnly, membership.Active
	at := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	modeWith := func(ctx context.Context, file string) string {
		stored, err := etcd.LoadPolicy(ctx, kv)
		if err != nil {
			t.Error(err)
		}
		p := membership.Policy{Mode: file}
		stored.Fill(&p)
		return p.Mode
	}
	nothing := func(context.Context) error { return nil }
	put := func(limit string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := kv.Put(ctx, "/suffrage/mode-limit", limit)
			return err
		}
	}
	owner := func(ctx context.Context) error {
		_, err := etcd.UpdatePolicy(ctx, kv, func(p etcd.Policy) (etcd.Policy, error) {
			p.Mode = &etcd.Said[string]{Value: active, By: "anna", At: at}
			return p, nil
		})
		return err
	}
	steps := []struct {
		why        string
		before     func(context.Context) error
		file, want string
		isIgnored  bool
	}{
		{"a new or upgraded fleet has the mode of the file", nothing, active, active, false},
		{"it keeps that after a restart", nothing, active, active, false},
		{"a file lowers it", nothing, lead, lead, false},
		{"and cannot raise it again", nothing, active, lead, true},
		{"a file ends all moves", nothing, dryRun, dryRun, false},
		{"mode lead needs the command too", nothing, lead, dryRun, true},
		{"a later version has added a field", put(`{"value":"lead","later":1}`), active, lead, true},
		{"an unreadable limit permits nothing", put(`{`), active, dryRun, true},
		{"the owner's mode counts", owner, dryRun, active, false},
	}

	errDone, who := errors.New("done"), etcd.Candidate{Host: "h1", Instance: "a"}
	err := etcd.Lead(patient(t), kv, who, time.Minute, func(ctx context.Context, l etcd.Leadership) error {
		for _, s := range steps {
			if err := s.before(ctx); err != nil {
				return err
			}
			first := modeWith(ctx, s.file) // a round may come before the write
			isIgnored, err := etcd.LimitMode(ctx, kv, l, s.file, at)
			if err != nil {
				return err
			}
			if got := modeWith(ctx, s.file); first != s.want || got != s.want || isIgnored != s.isIgnored {
				t.Errorf("%s: the mode is %s and then %s, want %s; the file is ignored: %t", s.why, first, got, s.want, isIgnored)
			}
		}
		return errDone
	})
	if !errors.Is(err, errDone) {
		t.Fatal(err)
	}

	const reason = "controller.mode in the config file of h1"
	want := []etcd.LogEntry{
		{At: at, By: "anna", What: "mode active"},
		{At: at, By: membership.ByController, What: "mode dry-run", Reason: reason},
		{At: at, By: membership.ByController, What: "mode lead", Reason: reason},
	}
	if words, err := etcd.LogEntries(patient(t), kv, 10); err != nil || !slices.Equal(words, want) {
		t.Errorf("the history is %+v (%v)", words, err)
	}
}
