package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// TargetShown is what `suffrage target -o json` prints.
type TargetShown struct {
	// Target is the number of voters to keep, Voters how many there are.
	Target int `json:"target"`
	Voters int `json:"voters"`
	// From is "owner" if somebody set it with this command, or "settings" if controller.target
	// counts.
	From string `json:"from"`
	// By, At and Reason are the owner's.
	By     string    `json:"by,omitempty"`
	At     time.Time `json:"at,omitzero"`
	Reason string    `json:"reason,omitempty"`
	// Request is what is not done yet, or null.
	Request *membership.Request `json:"request"`
	// Open is the ID of the open operation.
	Open string `json:"open,omitempty"`
	// Refusals are why the request waits.
	Refusals []membership.Refusal `json:"refusals,omitempty"`
	// Operations are those that ended meanwhile, the first one first.
	Operations []OperationRecord `json:"operations,omitempty"`
}

func showTarget(c *cobra.Command, f *fleet.Client, l fleet.State) error {
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	p, err := etcd.LoadPolicy(ctx, f.KV)
	if err != nil {
		return f.Explain(err)
	}
	s := TargetShown{Target: f.Settings.Controller.Target, Voters: l.Decision.Voters, From: "settings"}
	if t := p.Target; t != nil {
		s.Target, s.From, s.By, s.At, s.Reason = t.Value, "owner", t.By, t.At, t.Reason
	}
	if s.Request, err = etcd.LoadRequest(ctx, f.KV); err != nil { // in dry-run nobody decides on it
		return f.Explain(err)
	}
	if l.Inputs.Open != nil {
		s.Open = l.Inputs.Open.ID
	}
	if s.Request != nil {
		s.Refusals = l.Decision.Refusals
	}
	if err := s.print(c); err != nil || wantsJSON(c) {
		return err
	}
	w := c.OutOrStdout()
	switch {
	case l.Inputs.Open != nil:
		fmt.Fprintf(w, "operation %s (%s) is open, %s: suffrage operations show %[1]s\n", l.Inputs.Open.ID, l.Inputs.Open.Title(), stands(*l.Inputs.Open))
	case s.Request != nil && l.Decision.Mode != membership.Active && l.Decision.Mode != membership.UnknownMode:
		fmt.Fprintf(w, "the mode is %s; first run: suffrage mode %s\n", l.Decision.Mode, membership.Active)
	case s.Request != nil:
		headline(w, l.Decision, l.Decision.At)
	}
	return nil
}

func (s TargetShown) print(c *cobra.Command) error {
	if wantsJSON(c) {
		return printJSON(c.OutOrStdout(), s)
	}
	w := c.OutOrStdout()
	why := "from controller.target in the settings file"
	if s.From == "owner" {
		why = fmt.Sprintf("set by %s %s", s.By, ago(s.At, time.Now()))
		if s.Reason != "" {
			why += ": " + s.Reason
		}
	}
	fmt.Fprintf(w, "%d voters of %d (%s)\n", s.Voters, s.Target, why)
	for _, op := range s.Operations {
		fmt.Fprintf(w, "operation %s: %s %s in %s\n", op.ID, op.Title(), op.Outcome, took(op.Seconds))
	}
	switch q := s.Request; {
	case q == nil:
	case q.Change() != membership.Resize:
		fmt.Fprintf(w, "request: %s, %s\n", q, ago(q.At, time.Now()))
	default:
		fmt.Fprintf(w, "request: %s, %s", q, ago(q.At, time.Now()))
		if n := stay(s.Voters, q.Target); n != q.Target {
			fmt.Fprintf(w, "; to take it back: suffrage target %d", n)
		}
		fmt.Fprintln(w)
	}
	return nil
}

// stay is the number that takes a request back: the present one, or the odd one
// on the way back where that is even.
func stay(voters, target int) int {
	switch {
	case voters%2 == 1:
		return voters
	case target > voters:
		return voters - 1
	}
	return voters + 1
}
