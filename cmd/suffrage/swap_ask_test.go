package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/membership"
)

// What a look at the fleet makes of a request before anything is asked for.
func TestSwapDecided(t *testing.T) {
	data, err := os.ReadFile("../../membership/testdata/inputs/request.inputs.json")
	if err != nil {
		t.Fatal(err)
	}
	armed := func(in *membership.Inputs) {
		in.Policy.Mode = membership.Active
		arm(in)
	}
	for _, test := range []struct {
		name    string
		change  func(*membership.Inputs)
		output  string
		answer  string // on stdout
		refused string // the error, empty where the swap may be asked for
	}{
		{"armed", armed, "text", "", ""},
		{"dry-run", arm, "text", " 3  start etcd on h5", "h5 --any-mode"},
		{"dry-run in JSON", arm, "json", `"kind": "plan"`, "h5 --any-mode"},
		{"dry-run, and no agent takes orders", func(*membership.Inputs) {}, "json", `"kind": "plan"`, "it would be refused too"},
		{"paused", func(in *membership.Inputs) {
			armed(in)
			in.Policy.Paused = &membership.Say{Value: true, By: "ben"}
		}, "text", "→ suffrage resume", "would be refused"},
		{"no server on the newcomer", func(in *membership.Inputs) { in.Policy.Mode = membership.Active }, "json", `"code": "not-qualified"`, "would be refused"},
		{"an operation is open", func(in *membership.Inputs) {
			armed(in)
			in.Open = &membership.Operation{ID: "op-1", Out: "h3", In: "h4", By: "ben", Begun: in.Now}
		}, "text", "", "op-1 (swap h3 → h4) by ben has been open since"},
		{"another one asked", func(in *membership.Inputs) {
			armed(in)
			in.Request = &membership.Request{Out: "h3", In: "h4", By: "ben", At: in.Now}
		}, "text", "", "swap h3 → h4, asked for by ben"},
	} {
		in, err := membership.ReadInputs(data)
		if err != nil {
			t.Fatal(err)
		}
		q := *in.Request
		in.Request = nil
		test.change(&in)
		c := newSwapCmd()
		c.Flags().StringP("output", "o", test.output, "")
		var out, said bytes.Buffer
		c.SetOut(&out)
		c.SetErr(&said)
		_, err = planOn(c, in, &action.Operation{Request: q})
		if test.refused == "" {
			if err != nil || out.Len() > 0 || !strings.Contains(said.String(), "swap h2 → h5, because") {
				t.Errorf("%s: %v, answered %q, said %q", test.name, err, &out, &said)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), "nothing was requested") || !strings.Contains(err.Error(), test.refused) || !strings.Contains(out.String(), test.answer) {
			t.Errorf("%s: %v, answered %q; want %q and %q", test.name, err, &out, test.refused, test.answer)
		}
	}
}

// arm has the agents of all hosts run their etcd servers.
func arm(in *membership.Inputs) {
	for i := range in.View.Hosts {
		h := &in.View.Hosts[i]
		votes := slices.ContainsFunc(in.View.Members, func(m membership.Member) bool { return m.Host == h.Name })
		h.Facts.Server = &fitness.ServerFacts{Role: "standby", Running: votes}
	}
}

// planOn plans an action for these inputs, and prints as its command does.
func planOn[R any](c *cobra.Command, in membership.Inputs, a action.Action[R]) (action.Preview, error) {
	p, err := action.Plan(context.Background(), &fleet.Client{}, a, func(context.Context) (fleet.State, error) { return fleet.State{Inputs: in}, nil })
	fmt.Fprint(c.ErrOrStderr(), p.Report)
	if refusal, ok := errors.AsType[*action.RefusedError](err); ok {
		err = errors.Join(err, printRefusal(c, refusal.Decision))
	}
	return p, err
}
