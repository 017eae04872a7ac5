package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/action"
	"suffrage/internal/agent"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/member"
	"suffrage/internal/settings"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/control"
)

func newClusterReaddressCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "readdress",
		Short: "Give this host its new address, also in its etcd datastore",
		Long: `Use this after hosts got new addresses, for example after a change of subnet. Run it on
each of them, first on the one on which 'suffrage init' was typed. A host without a vote
follows its address by itself within minutes.

It tells the fleet's authority the new address and gets a new certificate. On a host with
a vote it then stops etcd, writes the new addresses of all members, and starts it. If
most voters still answer, it tells them the new address instead: do one host after the
other. Votes and data stay as they are.

In a fleet without a signed list, first correct the roster, the settings and the
certificates. Then run this on every host while its member is stopped.

Exit codes: 0 written, or nothing to write; 1 nothing was changed, because the member
runs, a host was not found, or the authority does not answer; 2 wrong options or settings,
or not root.`,
		Example: "  sudo suffrage cluster readdress\n  sudo suffrage cluster readdress --authority 10.2.0.1",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := settings.Load(configPath(c))
			if err != nil {
				return err
			}
			if _, _, listed := s.ListEntry(); listed {
				return readdress(c, s)
			}
			roster, err := s.HostList().Load()
			if err != nil {
				return config.Invalid(err)
			}
			m, err := s.MemberConfig()
			if err != nil {
				return config.Invalid(err)
			}
			own, others, err := member.ListedIn(m.DataDir)
			if errors.Is(err, member.ErrRuns) {
				return fmt.Errorf("nothing was changed: %w: sudo systemctl stop suffrage-member", err)
			}
			if err != nil {
				return fmt.Errorf("nothing was changed: %w", err)
			}
			moved, err := movedMembers(s, append(others, own), m, roster)
			if err != nil {
				return fmt.Errorf("nothing was changed: %w", err)
			}
			if err := member.Readdress(m.DataDir, moved); err != nil {
				return fmt.Errorf("nothing was changed: %w", err)
			}
			if wantsJSON(c) {
				written := map[string]string{}
				for _, l := range moved {
					written[l.ID] = l.PeerURLs[0]
				}
				return view.WriteJSON(c.OutOrStdout(), map[string]any{"members": written})
			}
			if len(moved) == 0 {
				fmt.Fprintln(c.OutOrStdout(), "nothing to write: every member is listed at the address of a host")
			}
			for _, l := range moved {
				fmt.Fprintf(c.OutOrStdout(), "%s is at %s\n", l.Name, l.PeerURLs[0])
			}
			return nil
		},
	}
	c.Flags().String("address", "", "this host's new address (default: detected)")
	c.Flags().String("authority", "", "new address of the host with the fleet's authority, if that has moved too")
	return c
}

// readdress moves this host to its new address, in a fleet with a signed list.
func readdress(c *cobra.Command, s settings.Settings) error {
	if os.Geteuid() != 0 {
		return config.Invalid(fmt.Errorf("only root can move a host: sudo %s", c.CommandPath()))
	}
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return config.Invalid(err)
	}
	l, self, _ := s.ListEntry()
	to, given := self.Address, c.Flag("address").Value.String()
	if given != "" || !settings.HasAddress(to) || rejectVirtualIP(s, to) != nil {
		at, err := detectAddress(s, given)
		if err != nil {
			return err
		}
		to = at.address
	}
	here, err := s.Standing()
	if err != nil {
		return err
	}
	quorum := false
	if here.Datastore {
		var done bool
		if quorum, done, err = mayReaddress(c, s, to == self.Address); err != nil || done {
			return err
		}
	}
	authority := l.Authority
	if text := c.Flag("authority").Value.String(); text != "" {
		a, err := identity.ParseAddress(text)
		if err != nil {
			return config.Invalid(fmt.Errorf("--authority: %w", err))
		}
		authority = netip.AddrPortFrom(a, l.Authority.Port())
	}
	if err := registerAddress(c.Context(), s, key, to, authority); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	e := &entering{c: c}
	units := []string{"restart", "suffrage-agent.service", "suffrage-controller.service"}
	if l, _, _ := s.ListEntry(); l != nil && authorityHost(l) == s.Host {
		units = append(units, "suffrage-authority.service")
		if to != self.Address {
			e.say("If other hosts have new addresses too, run on each: sudo suffrage cluster readdress --authority %s", to)
		}
	}
	if err := e.systemctl(units...); err != nil {
		return err
	}
	if here.Datastore {
		if err := readdressVote(c, s, e, quorum); err != nil {
			return err
		}
	}
	return isAt(c, s, to)
}

// isAt is the answer of the command.
func isAt(c *cobra.Command, s settings.Settings, address netip.Addr) error {
	return printResultf(c, map[string]any{"host": s.Host, "address": address}, "%s is at %s\n", s.Host, address)
}

// mayReaddress looks at the votes before anything is changed, because the etcd of this host has to stop. quorum: most
// voters answer. done: this one answers at the address that it should have, so there is nothing to do.
func mayReaddress(c *cobra.Command, s settings.Settings, same bool) (quorum, done bool, err error) {
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return false, false, err
	}
	defer f.Close()
	l, err := f.Inspect(c.Context())
	if err != nil {
		return false, false, err
	}
	v := l.Inputs.View
	if quorum = v.Error == ""; !quorum {
		return false, false, nil
	}
	i := slices.IndexFunc(v.Members, func(m membership.Member) bool { return m.Host == s.Host })
	if i < 0 || !v.Members[i].Responding {
		return true, false, nil // the others do without it already
	}
	if same {
		_, self, _ := s.ListEntry()
		return true, true, isAt(c, s, self.Address)
	}
	if held := membership.CanGoDown(l.Inputs, s.Host, action.CurrentUser()); len(held) > 0 {
		view.PrintRefusals(c.ErrOrStderr(), held, l.Inputs.Now)
		return true, false, fmt.Errorf("nothing was changed: the etcd of %s would have to stop, and the fleet cannot do without it now", s.Host)
	}
	return true, false, nil
}

// readdressVote has the members find each other again. While there is a quorum, the member list gets the new address,
// under the Lease like every change of members. Else each datastore gets the new addresses, once all hosts have moved.
func readdressVote(c *cobra.Command, s settings.Settings, e *entering, quorum bool) error {
	s, err := settings.Load(configPath(c)) // its addresses are the new ones
	if err != nil {
		return err
	}
	m, err := s.MemberConfig()
	if err != nil {
		return err
	}
	if !quorum {
		return rewritePeerURLs(c, s, e, m, func(member.Listed) error { return nil }, othersAnswer(c, s))
	}
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	return f.WithLease(c.Context(), "readdress "+s.Host, f.Progress, func(ctx context.Context, o *control.Operator, open func() (*membership.Operation, error)) error {
		if err := idle(open); err != nil {
			return fmt.Errorf("the list of hosts has the new address, and the member list of etcd not yet: %w; then run the same command again", err)
		}
		tell := func(own member.Listed) error {
			id, err := strconv.ParseUint(own.ID, 16, 64)
			if err == nil {
				err = o.Journal.Check(ctx) // it took a while to stop etcd
			}
			if err == nil {
				_, err = f.KV.MemberUpdate(ctx, id, []string{cmp.Or(m.AdvertisePeer, m.ListenPeer)})
			}
			return err
		}
		return rewritePeerURLs(c, s, e, m, tell, func(context.Context, []member.Listed) string { return "" })
	})
}

// rewritePeerURLs stops this host's etcd, writes the new addresses into its datastore and starts it again, also after an
// error. tell tells the other members; silent says which hosts have not moved yet.
func rewritePeerURLs(c *cobra.Command, s settings.Settings, e *entering, m member.Config, tell func(member.Listed) error, silent func(context.Context, []member.Listed) string) (err error) {
	const unit = "suffrage-member.service"
	if err := e.systemctl("stop", unit); err != nil {
		return err
	}
	defer func() {
		c.SetContext(context.WithoutCancel(c.Context())) // also after Ctrl-C
		err = errors.Join(err, e.systemctl("start", unit))
	}()
	own, others, err := member.ListedIn(m.DataDir)
	if err == nil {
		err = tell(own)
	}
	if err != nil {
		return err
	}
	var moved []member.Listed
	err = e.wait(time.Hour, func(ctx context.Context) string {
		if why := silent(ctx, others); why != "" {
			return why
		}
		roster, err := s.HostList().Load()
		if err == nil {
			moved, err = movedMembers(s, append(slices.Clone(others), own), m, roster)
		}
		if err != nil {
			return err.Error()
		}
		return ""
	})
	if err != nil {
		return err
	}
	return member.Readdress(m.DataDir, moved)
}

// othersAnswer asks the agents of the other members, which answer once their hosts have moved.
func othersAnswer(c *cobra.Command, s settings.Settings) func(context.Context, []member.Listed) string {
	return func(ctx context.Context, others []member.Listed) string {
		_, key, roster, err := settings.LoadHost(configPath(c))
		if err != nil {
			return err.Error()
		}
		agents := agent.NewClient(key, func() *identity.Roster { return roster })
		defer agents.Close()
		silent := ""
		for _, o := range others {
			host := cmp.Or(strings.Join(hostsAt(o.PeerURLs, roster), ""), o.Name)
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			if _, err := agents.Standing(ctx, host); err != nil {
				silent += " " + host
			}
			cancel()
		}
		if silent != "" {
			return "no answer from" + silent + ": if a host has a new address, run this command there too"
		}
		return ""
	}
}
