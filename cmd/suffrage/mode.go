package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/distro"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func newModeCmd() *cobra.Command {
	var placement membership.Placement
	c := &cobra.Command{
		Use:   "mode [dry-run|lead|active]",
		Short: "Show or set what Suffrage may change",
		Long: `  dry-run   only reports what it would do. The default.
  lead      also moves etcd's leader to the voter with the fastest writes, but
            no votes. A gentle first step.
  active    moves the leader and votes, one swap at a time.

The mode applies to the whole fleet. It is stored in etcd and takes precedence
over controller.mode in the settings files. You must confirm lead and active.
Before you confirm active, the command shows what Suffrage is about to do, how
long the present versions have run in dry-run, and which hosts are not ready.

--placement sets how eagerly votes move. It stays until you set it again.
  limits    replaces only an unfit voter, and only by a fit host. The default.
  best      also moves a vote for a clear and lasting gain within the limits.

dry-run stops an open operation at once, perhaps with an extra voter or a fenced
host. The operation continues when the mode is active again. To let it end first,
run suffrage pause.

Exit codes: 0 shown or set; 1 not done, with the reason; 2 wrong arguments or
settings, or not confirmed.`,
		Example: `  suffrage mode
  suffrage mode lead --reason "the leader was on the slow host"
  suffrage mode active --reason "three weeks of dry-run were right"
  suffrage mode dry-run --placement best
  suffrage mode dry-run`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && !slices.Contains(membership.Modes, args[0]) {
				return config.Invalid(fmt.Errorf("mode is one of %s, or left out to show it; got %q", strings.Join(membership.Modes, ", "), args))
			}
			switch {
			case !c.Flags().Changed("placement"):
			case !slices.Contains(membership.Placements, placement):
				return config.Invalid(fmt.Errorf("--placement %.40q: allowed are %s and %s", placement, membership.PlaceByLimits, membership.PlaceBest))
			case len(args) == 0:
				return config.Invalid(fmt.Errorf("--placement needs a mode, for example: suffrage mode dry-run --placement %s", placement))
			}
			return nil
		},
		ValidArgs: membership.Modes,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, args []string) error {
			if len(args) == 1 && (args[0] == membership.Active || placement == membership.PlaceBest) && !f.Settings.Distro().MovesVotes {
				return config.Invalid(fmt.Errorf("%s; for its leader: suffrage mode %s", distro.NoVotes, membership.LeadOnly))
			}
			if len(args) == 1 && args[0] == membership.Active {
				if err := previewActive(c, f, placement); err != nil {
					return err
				}
				if err := confirm(c, "Suffrage will move votes between hosts by itself."); err != nil {
					return err
				}
			}
			if len(args) == 1 && args[0] == membership.LeadOnly {
				if err := confirm(c, "Suffrage will move etcd's leader by itself, at most a few times a day. Writes can fail during a move."); err != nil {
					return err
				}
			}
			ctx, cancel := f.WithTimeout(c.Context())
			defer cancel()
			var p etcd.Policy
			var err error
			if len(args) == 0 {
				p, err = etcd.LoadPolicy(ctx, f.KV)
			} else {
				s, bad := saidBy(c)
				if bad != nil {
					return bad
				}
				p, err = etcd.UpdatePolicy(ctx, f.KV, func(p etcd.Policy) (etcd.Policy, error) {
					p.Mode = &etcd.Said[string]{Value: args[0], By: s.By, At: s.At, Reason: s.Reason}
					if placement != "" {
						p.Placement = &etcd.Said[membership.Placement]{Value: placement, By: s.By, At: s.At, Reason: s.Reason}
					}
					return p, nil
				})
			}
			if err != nil {
				return f.Explain(err)
			}
			m := view.NewMode(f, p)
			return printResult(c, m, m.Print)
		}),
	}
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	c.Flags().StringVar((*string)(&placement), "placement", "", "how eagerly votes move: limits or best (default: unchanged)")
	_ = c.RegisterFlagCompletionFunc("placement", // fails only for a flag that does not exist
		cobra.FixedCompletions([]string{string(membership.PlaceByLimits), string(membership.PlaceBest)}, cobra.ShellCompDirectiveNoFileComp))
	sayFlags(c)
	return c
}

// previewActive says what mode active is about to do, and how well this fleet has tried it. An
// empty placement means the stored one.
func previewActive(c *cobra.Command, f *fleet.Client, placement membership.Placement) error {
	l, err := f.Inspect(c.Context())
	if err != nil || l.Inputs.View.Error != "" {
		return err // without etcd the mode cannot be set either, and that says why
	}
	ctx, cancel := f.WithTimeout(c.Context())
	defer cancel()
	// Other modes ignore a stored request. Mode active carries it out first.
	if l.Inputs.Request, err = etcd.LoadRequest(ctx, f.KV); err != nil {
		return f.Explain(err)
	}
	w := c.ErrOrStderr()
	view.PrintActivePreview(w, l.Inputs, placement)
	if watched, err := etcd.DryRunTimes(ctx, f.KV); err != nil {
		fmt.Fprintln(w, view.Wrap("The time in dry-run is unknown: "+err.Error(), ""))
	} else {
		view.PrintDryRunTimes(w, l.Inputs.View, watched)
	}
	fmt.Fprintln(w)
	noteController(c, l)
	return nil
}

// noteController says where nobody would carry out what is asked for.
func noteController(c *cobra.Command, l fleet.State) {
	if l.Controller == nil {
		fmt.Fprintf(c.ErrOrStderr(), "No controller leads (%s), so nothing happens yet.\n  → on a voter's host: systemctl start suffrage-controller\n\n", l.ControllerNote)
	}
}

// said is one word of the owner from the flags of a command.
type said struct {
	By, Reason string
	At         time.Time
}

func sayFlags(c *cobra.Command) {
	c.Flags().String("reason", "", "reason, stored with the change")
	c.Flags().String("by", "", "name stored with the change (default: your user and this host)")
}

func saidBy(c *cobra.Command) (said, error) {
	words := map[string]string{}
	for _, flag := range []string{"reason", "by"} {
		text, _ := c.Flags().GetString(flag)
		text, err := oneLine(text)
		if err != nil {
			return said{}, config.Invalid(fmt.Errorf("--%s: %w", flag, err))
		}
		words[flag] = text
	}
	return said{By: cmp.Or(words["by"], caller()), Reason: words["reason"], At: time.Now().UTC().Truncate(time.Second)}, nil
}
