package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/action"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// wellTime is how long a restart waits until all voters answer and have caught up.
const wellTime = 2 * time.Minute

// restartVoters restarts the etcd of these hosts through their agents, or of all voters, one after the other. Each
// restart waits until all voters are well. The Lease is held, so that no vote moves meanwhile.
func restartVoters(c *cobra.Command, f *fleet.Client, hosts ...string) error {
	return f.WithLease(c.Context(), "restart etcd", f.Progress, func(ctx context.Context, o *control.Operator, open func() (*membership.Operation, error)) error {
		if err := idle(open); err != nil {
			return err
		}
		if d, err := etcd.LoadDowntime(ctx, f.KV); err != nil {
			return err
		} else if d != nil { // it may still answer, and be switched off at any moment
			return fmt.Errorf("%s is %s; when it runs again: %s", d.Host, d, d.BackUp())
		}
		voters, err := well(ctx, f)
		if err != nil {
			return err
		}
		if len(voters) < 3 {
			return fmt.Errorf("with %d of 3 voters no restart is safe, because etcd stops meanwhile", len(voters))
		}
		if len(hosts) > 0 {
			voters = slices.DeleteFunc(voters, func(m membership.Member) bool { return !slices.Contains(hosts, m.Label()) })
		}
		for _, m := range voters {
			if err := restartVoter(ctx, f, c, o, m); err != nil {
				return err
			}
		}
		return nil
	})
}

func restartVoter(ctx context.Context, f *fleet.Client, c *cobra.Command, o *control.Operator, m membership.Member) error {
	if _, err := well(ctx, f); err != nil {
		return err
	}
	l, err := f.State(ctx)
	if err != nil {
		return err
	}
	if err := f.Maintainer(progressOf(c)).LeadAway(ctx, o, l.Inputs, m.Label(), action.CurrentUser()); err != nil {
		return err
	}
	fmt.Fprintf(c.ErrOrStderr(), "Restarting etcd on %s\n", m.Label())
	if err := o.Restart(ctx, m.Label(), m.ID, "certificates"); err != nil {
		return err
	}
	_, err = well(ctx, f)
	return err
}

// well waits until all voters answer, have caught up and name one leader, and returns them with the leader last.
func well(ctx context.Context, f *fleet.Client) ([]membership.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, wellTime)
	defer cancel()
	for {
		v := membership.View{}
		fleet.Observe(ctx, f.Settings.Etcd, f.Roster()).Fill(&v)
		voters, why := slices.Clone(v.Voters()), v.Error
		var top uint64
		for _, m := range voters {
			top = max(top, m.AppliedIndex)
		}
		for _, m := range voters {
			if !m.Responding {
				why = fmt.Sprintf("the etcd of %s does not answer: %s", m.Label(), m.Error)
			} else if top-m.AppliedIndex > 1000 {
				why = fmt.Sprintf("the etcd of %s has not caught up", m.Label())
			}
		}
		leads := slices.IndexFunc(voters, func(m membership.Member) bool { return m.ID == v.Leader() })
		if why == "" && leads < 0 {
			why = "the voters have no common leader"
		}
		if why == "" {
			return append(slices.Delete(slices.Clone(voters), leads, leads+1), voters[leads]), nil
		}
		select {
		case <-ctx.Done():
			return nil, errors.New(why)
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// etcdOf is where the etcd of each member serves clients, by host.
func etcdOf(ctx context.Context, f *fleet.Client) map[string]netip.AddrPort {
	out := map[string]netip.AddrPort{}
	for _, m := range fleet.Observe(ctx, f.Settings.Etcd, f.Roster()).Members {
		for _, client := range m.ClientURLs {
			u, err := url.Parse(client)
			if err != nil {
				continue
			}
			if at, err := netip.ParseAddrPort(u.Host); err == nil && !strings.HasPrefix(u.Host, "127.") {
				out[m.Host] = at
			}
		}
	}
	delete(out, "")
	return out
}
