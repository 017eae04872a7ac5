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
				if os.Geteuid() != 0 {
					return config.Invalid(fmt.Errorf("only root can move a host: sudo %s", c.CommandPath()))
				}
				to, err := Readdress(c.Context(), s, c.Flag("address").Value.String(), c.Flag("authority").Value.String(), progressOf(c))
				if err != nil {
					return err
				}
				return printResultf(c, map[string]any{"host": s.Host, "address": to}, "%s is at %s\n", s.Host, to)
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

// Readdress moves this host to its new address in a fleet with a signed list, and returns that address.
// It detects the address if given is empty. authorityAddress is needed if the CA's host has moved too.
func Readdress(ctx context.Context, s settings.Settings, given, authorityAddress string, progress fleet.Progress) (to netip.Addr, err error) {
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return to, config.Invalid(err)
	}
	l, self, _ := s.ListEntry()
	to = self.Address
	if given != "" || !settings.HasAddress(to) || rejectVirtualIP(s, to) != nil {
		at, err := detectAddress(s, given)
		if err != nil {
			return to, err
		}
		to = at.address
	}
	here, err := s.Standing()
	if err != nil {
		return to, err
	}
	authority := l.Authority
	if authorityAddress != "" {
		a, err := identity.ParseAddress(authorityAddress)
		if err != nil {
			return to, config.Invalid(fmt.Errorf("--authority: %w", err))
		}
		authority = netip.AddrPortFrom(a, l.Authority.Port())
	}
	register := func(ctx context.Context) error {
		if err := registerAddress(ctx, s, key, to, authority); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		units := []string{"restart", "suffrage-agent.service", "suffrage-controller.service"}
		if l, _, _ := s.ListEntry(); l != nil && authorityHost(l) == s.Host {
			units = append(units, "suffrage-authority.service")
			if to != self.Address {
				progress.Printf("If other hosts have new addresses too, run on each: sudo suffrage cluster readdress --authority %s", to)
			}
		}
		return systemctl(ctx, units...)
	}
	if !here.Datastore {
		return to, register(ctx)
	}
	return to, readdressVoter(ctx, s, to == self.Address, register, progress)
}

// rewritePeerURLs stops this host's etcd, writes the new addresses into its datastore and starts it again,
// even after an error. With an operator it updates the member list. Without one there is no quorum, and
// it waits until all hosts have moved.
func rewritePeerURLs(ctx context.Context, f *fleet.Client, o *control.Operator) (err error) {
	s := f.Settings
	m, err := s.MemberConfig() // reads the new address
	if err == nil && o != nil {
		err = o.Journal.Check(ctx)
	}
	if err != nil {
		return err
	}
	unit := s.Distro().ServerUnit
	if err := systemctl(ctx, "stop", unit); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, systemctl(context.WithoutCancel(ctx), "start", unit))
	}()
	own, others, err := member.ListedIn(m.DataDir)
	if err == nil && o != nil {
		id, parseErr := strconv.ParseUint(own.ID, 16, 64)
		if err = cmp.Or(parseErr, o.Journal.Check(ctx)); err == nil { // stopping etcd took a while
			_, err = f.KV.MemberUpdate(ctx, id, []string{m.AdvertisePeer})
		}
	}
	if err != nil {
		return err
	}
	var moved []member.Listed
	err = waitReady(ctx, f.Progress, time.Hour, func(ctx context.Context) string {
		if o == nil {
			if why := othersAnswer(ctx, s, others); why != "" {
				return why
			}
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
func othersAnswer(ctx context.Context, s settings.Settings, others []member.Listed) string {
	_, key, roster, err := settings.LoadHost(s.Path)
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

// readdressVoter calls register, which changes the host list, and then moves this host's member. With a
// quorum both happen under the Lease, and a serving voter is in maintenance until it serves again.
// unchanged means that the host list has the right address already.
func readdressVoter(ctx context.Context, s settings.Settings, unchanged bool, register func(context.Context) error, progress fleet.Progress) error {
	f, err := fleet.Open(s.Path, progress)
	if err != nil {
		return err
	}
	defer f.Close()
	state, err := f.Inspect(ctx)
	if err != nil {
		return err
	}
	v := state.Inputs.View
	if v.Error != "" { // nobody can take the Lease without a quorum
		if err := register(ctx); err != nil {
			return err
		}
		return rewritePeerURLs(ctx, f, nil)
	}
	own, err := member.IdentityOf(s.Member.DataDir)
	if err != nil {
		return err
	}
	serving := func(m membership.Member) bool { return m.ID == own.Member && m.Responding }
	var moveErr error // etcd may have stopped even so, and then the maintenance must last
	move := func(ctx context.Context, o *control.Operator) error {
		if moveErr = register(ctx); moveErr == nil {
			moveErr = rewritePeerURLs(ctx, f, o)
		}
		return nil
	}
	actor := action.Actor{By: "cluster readdress on " + s.Host, Reason: "requested by " + action.CurrentUser()}
	m := f.Maintainer(progress)
	m.Workloads = nil
	m.Look = func(ctx context.Context) (membership.Inputs, error) {
		state, err := f.State(ctx)
		members := state.Inputs.View.Members
		if i := slices.IndexFunc(members, serving); i >= 0 { // after an interrupted run no host has its peer address
			members[i].Host = s.Host
		}
		return state.Inputs, err
	}
	switch i := slices.IndexFunc(v.Members, serving); {
	case i < 0: // The fleet already does without it. With guards, two moved voters of five would block each other.
		err = m.Hold(ctx, "readdress "+s.Host, func(ctx context.Context, o *control.Operator) error {
			switch in, err := m.Look(ctx); {
			case err != nil:
				return err
			case in.Open != nil:
				return fmt.Errorf("nothing was changed: operation %s is open: wait until it has ended: suffrage operations show %[1]s", in.Open.ID)
			case in.View.Error != "" || slices.ContainsFunc(in.View.Members, serving):
				return fmt.Errorf("nothing was changed: the state of etcd changed while %s waited for the Lease: run the same command again", s.Host)
			}
			return move(ctx, o)
		})
	case !unchanged || v.Members[i].Host != s.Host:
		_, err = m.Down(ctx, membership.Downtime{Host: s.Host, By: actor.By, Reason: actor.Reason}, 15*time.Minute,
			func(ctx context.Context, o *control.Operator, _ membership.Inputs, _ membership.Downtime) error {
				return move(ctx, o)
			})
	}
	if needed, ok := errors.AsType[*control.NeededError](err); ok {
		return action.Refuse(needed.Refusals, needed.At, "nothing was changed: the etcd of %s would have to stop, and the fleet cannot do without it now", s.Host)
	}
	if err != nil {
		return errors.Join(moveErr, err)
	}
	moved, err := fleet.Open(s.Path, progress) // with the new addresses
	if err != nil {
		return errors.Join(moveErr, err)
	}
	defer moved.Close()
	return errors.Join(moveErr, action.FinishMaintenance(ctx, moved, actor))
}
