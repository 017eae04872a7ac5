package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/action"
	"suffrage/internal/admission"
	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/internal/view"
)

func newAuthorityReplaceCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "replace",
		Short: "Replace the authority, while all hosts stay connected",
		Long: `Do this if somebody else may have the authority's key, or the key of a host that you have
removed. Run it on the host on which 'suffrage init' was typed.

It makes a new authority and has all hosts trust both. All hosts renew their
certificates, and then the old authority is removed. Meanwhile etcd restarts twice on
each voter, one voter at a time, and only while all voters are healthy. If an agent
cannot restart etcd, the command tells you to do it, and waits.

With --without it first takes a host out of the fleet, such as one whose key leaked. A
host with a vote is refused: move its vote away first.

All hosts must be up. You can interrupt it at any time: run it again, and it continues.

Exit codes: 0 the old authority is removed; 1 it was interrupted, or something failed;
2 wrong options or settings.`,
		Example: "  sudo suffrage authority replace\n  sudo suffrage authority replace --without h4",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return replaceAuthority(c) },
	}
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	c.Flags().String("without", "", "take this host out of the fleet first")
	return c
}

// replaceEvery is how often it looks whether the next step is possible.
const replaceEvery = 2 * time.Second

func replaceAuthority(c *cobra.Command) error {
	if err := confirm(c, "The etcd of each voter will restart twice, one after the other. Replace the fleet's authority?"); err != nil {
		return err
	}
	if err := withoutHost(c); err != nil {
		return err
	}
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	f.CheckSplit(c.Context())
	agents := f.Settings.Distro().OwnMember // they restart etcd, until one cannot
	tried := map[string]int{}
	for last := ""; ; {
		var r admission.Replacement
		if err := authorityCommand(c, "replace", admission.Wish{Etcd: etcdOf(c.Context(), f)}, &r); err != nil {
			return err
		}
		if r.Done {
			return finishRotation(c, f, r, agents)
		}
		for _, host := range r.Restart {
			agents = agents && tried[host] < 2
		}
		if agents && len(r.Restart) > 0 && len(r.Waits) == 0 {
			for _, host := range r.Restart {
				tried[host]++
			}
			if agents, err = restartForRotation(c.Context(), f, r.Restart...); err != nil {
				return fmt.Errorf("%w; to continue, run the same command again", err)
			} else if agents {
				continue
			}
		}
		if now := missing(r, agents); now != last {
			fmt.Fprint(c.ErrOrStderr(), now)
			last = now
		}
		select {
		case <-c.Context().Done():
			return errors.New("stopped before the end; all hosts stay connected. To continue, run the same command again")
		case <-time.After(replaceEvery):
		}
	}
}

// withoutHost takes out the host that --without names, unless an earlier run has.
func withoutHost(c *cobra.Command) error {
	name, _ := c.Flags().GetString("without")
	if name == "" {
		return nil
	}
	_, _, roster, err := settings.LoadHost(configPath(c))
	if err != nil {
		return err
	}
	if _, there := roster.ByName(name); !there {
		fmt.Fprintf(c.ErrOrStderr(), "%s is not in the fleet\n", name)
		return nil
	}
	_, err = takeOut(c, name)
	return err
}

// finishRotation has every etcd forget the old authority, which takes one more restart.
func finishRotation(c *cobra.Command, f *fleet.Client, r admission.Replacement, agents bool) error {
	next := ""
	if agents {
		var err error
		if agents, err = restartForRotation(c.Context(), f); err != nil {
			return fmt.Errorf("%w; the fleet has its new authority, but etcd trusts the old one too until you run: suffrage rollout restart", err)
		}
	}
	if !agents && f.Settings.Distro().OwnMember {
		next = " So that etcd forgets the old one too, restart it once more on each voter, one after the other:\n  sudo systemctl restart suffrage-member"
	}
	if wantsJSON(c) {
		return view.WriteJSON(c.OutOrStdout(), r)
	}
	fmt.Fprintln(c.OutOrStdout(), "The fleet has a new authority."+next)
	return nil
}

// missing says what has to happen before the next step.
func missing(r admission.Replacement, agents bool) string {
	var b strings.Builder
	if len(r.Restart) > 0 && !agents {
		fmt.Fprintf(&b, "Restart etcd on %s, one after the other. Wait each time until 'suffrage status' says healthy:\n  sudo systemctl restart suffrage-member\n", strings.Join(r.Restart, ", "))
	}
	for _, w := range r.Waits {
		fmt.Fprintf(&b, "Waiting for %s\n", w)
	}
	return b.String()
}

// restartForRotation restarts voters through their agents. It returns false if the agents cannot do that.
func restartForRotation(ctx context.Context, f *fleet.Client, hosts ...string) (bool, error) {
	err := action.RestartVoters(ctx, f, action.Actor{By: "authority replace", Reason: "requested by " + action.CurrentUser()}, hosts...)
	if errors.As(err, new(action.AgentError)) {
		f.Progress.Printf("The agents cannot restart etcd: %v", err)
		return false, nil
	}
	return err == nil, err
}
