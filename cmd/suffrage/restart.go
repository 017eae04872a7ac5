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

	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

// wellTime is how long a restart waits until all voters answer and have caught up.
const wellTime = 2 * time.Minute

// restartVoters restarts the etcd of these hosts through their agents, or of all voters, one after the other. Each
// restart waits until all voters are well. The Lease is held, so that no vote moves meanwhile.
func (f *fleet) restartVoters(c *cobra.Command, hosts ...string) error {
	return f.holding(c, "restart etcd", func(ctx context.Context, o *control.Operator, open func() (*membership.Operation, error)) error {
		if err := idle(open); err != nil {
			return err
		}
		if d, err := etcd.LoadDowntime(ctx, f.client); err != nil {
			return err
		} else if d != nil { // it may still answer, and be switched off at any moment
			return fmt.Errorf("%s is %s; when it runs again: %s", d.Host, d, d.BackUp())
		}
		voters, err := f.well(ctx)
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
			if err := f.restartVoter(ctx, c, o, m); err != nil {
				return err
			}
		}
		return nil
	})
}

func (f *fleet) restartVoter(ctx context.Context, c *cobra.Command, o *control.Operator, m membership.Member) error {
	if _, err := f.well(ctx); err != nil {
		return err
	}
	l, err := f.look(ctx)
	if err != nil {
		return err
	}
	if err := f.maintainer(telling(c)).LeadAway(ctx, o, l.in, m.Label(), caller()); err != nil {
		return err
	}
	fmt.Fprintf(c.ErrOrStderr(), "Restarting etcd on %s\n", m.Label())
	if err := o.Restart(ctx, m.Label(), m.ID, "certificates"); err != nil {
		return err
	}
	_, err = f.well(ctx)
	return err
}

// well waits until all voters answer, have caught up and name one leader, and returns them with the leader last.
func (f *fleet) well(ctx context.Context) ([]membership.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, wellTime)
	defer cancel()
	for {
		v := membership.View{}
		etcd.NewObserver(f.Settings.Etcd, etcd.Options{HostOf: f.hostOf, ReadOnly: true}).Observe(ctx).Fill(&v)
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
func (f *fleet) etcdOf(ctx context.Context) map[string]netip.AddrPort {
	out := map[string]netip.AddrPort{}
	for _, m := range etcd.NewObserver(f.Settings.Etcd, etcd.Options{HostOf: f.hostOf, ReadOnly: true}).Observe(ctx).Members {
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
