package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func showTarget(c *cobra.Command, f *fleet.Client, l fleet.State) error {
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	p, err := etcd.LoadPolicy(ctx, f.KV)
	if err != nil {
		return f.Explain(err)
	}
	s := view.Target{Target: f.Settings.Controller.Target, Voters: l.Decision.Voters, From: "settings"}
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
	if err := printResult(c, s, s.Print); err != nil || wantsJSON(c) {
		return err
	}
	w := c.OutOrStdout()
	switch {
	case l.Inputs.Open != nil:
		fmt.Fprintf(w, "operation %s (%s) is open, %s: suffrage operations show %[1]s\n", l.Inputs.Open.ID, l.Inputs.Open.Title(), view.OperationStep(*l.Inputs.Open))
	case s.Request != nil && l.Decision.Mode != membership.Active && l.Decision.Mode != membership.UnknownMode:
		fmt.Fprintf(w, "the mode is %s; first run: suffrage mode %s\n", l.Decision.Mode, membership.Active)
	case s.Request != nil:
		view.PrintHeadline(w, l.Decision, l.Decision.At)
	}
	return nil
}
