package etcd

import (
	"fmt"
	"testing"
	"time"

	"suffrage/membership"
)

func TestRegrow(t *testing.T) {
	kv, ctx := newRig(t, 1).client(), t.Context()
	at := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	restore := Said[int]{Value: 5, By: "the restore on h1", At: at}
	start := func() error { return StartRegrow(ctx, kv, restore) }
	adopt := func() error { return AdoptRegrow(ctx, kv, nil, restore) }
	request := func(voters int) func() error {
		return func() error { return RequestRegrow(ctx, kv, nil, voters, at.Add(time.Minute)) }
	}
	owner := func(voters int, after time.Duration) func() error {
		return func() error {
			return SetTarget(ctx, kv, membership.Request{Target: voters, By: "anna", At: at.Add(after)}, false)
		}
	}
	for _, step := range []struct {
		name string
		do   func() error
		want string
	}{
		{"the old fleet's clock was ahead", owner(7, time.Hour), "target 7, regrow 0"},
		{"no restore", request(7), "target 7, regrow 0"},
		{"a restore", start, "target 1, regrow 5"},
		{"three hosts", request(3), "target 3, regrow 5, request 3, permitted true"},
		{"more than the restore allows", request(7), "target 3, regrow 5, request 3, permitted true"},
		{"five hosts", request(5), "target 5, regrow 5, request 5, permitted true"},
		{"a late round", request(3), "target 5, regrow 5, request 5, permitted true"},
		{"the owner sets a target", owner(3, time.Hour), "target 3, regrow 0"},
		{"which ends the permission", request(5), "target 3, regrow 0"},
		{"an older restore keeps the owner's later target", adopt, "target 3, regrow 0"},
		{"a target from before that restore", owner(5, -time.Hour), "target 5, regrow 0"},
		{"does not count", adopt, "target 1, regrow 5"},
		{"a snapshot brings no permission back", func() error { _, err := CancelRestoredWork(ctx, kv, at); return err }, "target 1, regrow 0"},
		{"another restore", start, "target 1, regrow 5"},
		{"its end", func() error { return EndRegrow(ctx, kv, nil) }, "target 1, regrow 0"},
	} {
		if err := step.do(); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		stored, err := LoadPolicy(ctx, kv)
		if err != nil {
			t.Fatal(err)
		}
		var p membership.Policy
		stored.Fill(&p)
		got := fmt.Sprintf("target %d, regrow %d", p.Target, p.Regrow)
		if q, err := LoadRequest(ctx, kv); err != nil {
			t.Fatal(err)
		} else if q != nil {
			got += fmt.Sprintf(", request %d, permitted %t", q.Target, q.Permitted)
		}
		if got != step.want {
			t.Fatalf("%s: %s, want %s", step.name, got, step.want)
		}
	}
}
