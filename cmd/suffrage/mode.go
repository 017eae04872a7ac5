package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

func newModeCmd() *cobra.Command {
	var placement membership.Placement
	var drain, defrag bool
	var silentAfter string
	c := &cobra.Command{
		Use:   "mode [dry-run|lead|active]",
		Short: "Show or set what Suffrage may change",
		Long: `  dry-run   reports what it would move. The default. Probes, snapshots and
            fences work in every mode: see docs/3-activate/mode.md.
  lead      also moves etcd's leader to the voter with the fastest writes, but
            no votes. A gentle first step.
  active    moves the leader and votes, one swap at a time.

The mode applies to the whole fleet. It is stored in etcd and takes precedence
over controller.mode in the config files. Only this command raises the mode of a
running fleet, and you must confirm lead and active.
Before you confirm active, the command shows what Suffrage is about to do, how
long the present versions have run in dry-run, and which hosts are not ready.

--placement sets how eagerly votes move. It stays until you set it again.
  limits    replaces only an unfit voter, and only by a fit host. The default.
  best      also moves a vote for a clear and lasting gain within the limits.

With K3s, --drain moves a server's pods away before it loses its vote or steps
down. That is on for new fleets. --drain=false leaves the pods running.

--defrag lets mode active defragment etcd and repair a full database, each at most
once a day. That is on for new fleets. With --defrag=false only suffrage db does it.

--replace-silent-after 30m lets mode active remove a voter whose etcd has been
silent for that long, and give its vote to a standby. The least is 15m. It is
off until you set it, and stays until you set it to off. The other modes only
report what they would do. See docs/3-activate/silent-voter.md.

If you leave mode active during an operation, Suffrage undoes it if it has changed
nothing yet. Otherwise the operation continues to its end. The command says which.
suffrage operations undo works in every mode.

Exit codes: 0 shown or set; 1 not done, with the reason; 2 wrong arguments or
settings, or not confirmed.`,
		Example: `  suffrage mode
  suffrage mode lead --reason "the leader was on the slow host"
  suffrage mode active --reason "three weeks of dry-run were right"
  suffrage mode active --replace-silent-after 30m
  suffrage mode dry-run --placement best
  suffrage mode dry-run`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && !slices.Contains(membership.Modes, args[0]) {
				return config.Invalid(fmt.Errorf("mode is one of %s, or left out to show it; got %q", strings.Join(membership.Modes, ", "), strings.Join(args, " ")))
			}
			switch {
			case c.Flags().Changed("drain") && len(args) == 0:
				return config.Invalid(advice.Errorf("--drain needs a mode, for example: %s", advice.Run("suffrage mode dry-run --drain")))
			case c.Flags().Changed("defrag") && len(args) == 0:
				return config.Invalid(advice.Errorf("--defrag needs a mode, for example: %s", advice.Run("suffrage mode dry-run --defrag")))
			case c.Flags().Changed("replace-silent-after") && len(args) == 0:
				return config.Invalid(advice.Errorf("--replace-silent-after needs a mode, for example: %s",
					advice.Run("suffrage mode dry-run --replace-silent-after 30m")))
			case !c.Flags().Changed("placement"):
			case !slices.Contains(membership.Placements, placement):
				return config.Invalid(fmt.Errorf("--placement %.40q: allowed are %s and %s", placement, membership.PlaceByLimits, membership.PlaceBest))
			case len(args) == 0:
				return config.Invalid(advice.Errorf("--placement needs a mode, for example: %s", advice.Run("suffrage mode dry-run --placement %s", placement)))
			}
			return nil
		},
		ValidArgs: membership.Modes,
		RunE: withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) (err error) {
			var p etcd.Policy
			if len(args) == 1 {
				set := action.SetMode{Actor: actor, Mode: args[0], Placement: placement}
				if c.Flags().Changed("drain") {
					set.Drain = &drain
				}
				if c.Flags().Changed("defrag") {
					set.Defrag = &defrag
				}
				if c.Flags().Changed("replace-silent-after") {
					if set.ReplaceSilentAfter, err = parseSilenceLimit(silentAfter); err != nil {
						return err
					}
				}
				p, err = perform(c, f, set)
			} else {
				err = f.Call(c.Context(), func(ctx context.Context) error {
					p, err = etcd.LoadPolicy(ctx, f.KV)
					return err
				})
			}
			if err != nil {
				return err
			}
			m := view.NewMode(f, p)
			err = printResult(c, m, m.Print)
			if len(args) == 1 && m.Mode != membership.Active && f.Settings.Distro().MovesVotes {
				printOpenOperation(c.Context(), c.ErrOrStderr(), f)
			}
			return err
		}),
	}
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	c.Flags().BoolVar(&drain, "drain", false, "with K3s: drain a server before it changes (default: unchanged)")
	c.Flags().BoolVar(&defrag, "defrag", false, "let mode active defragment etcd (default: unchanged)")
	c.Flags().StringVar(&silentAfter, "replace-silent-after", "", "a `time` such as 30m, or off (default: unchanged)")
	c.Flags().StringVar((*string)(&placement), "placement", "", "how eagerly votes move: limits or best (default: unchanged)")
	_ = c.RegisterFlagCompletionFunc("placement", // fails only for a flag that does not exist
		cobra.FixedCompletions([]string{string(membership.PlaceByLimits), string(membership.PlaceBest)}, cobra.ShellCompDirectiveNoFileComp))
	actorFlags(c)
	return c
}

// parseSilenceLimit reads the value of --replace-silent-after. It returns 0 for off.
func parseSilenceLimit(value string) (*time.Duration, error) {
	if value == "off" {
		return new(time.Duration(0)), nil
	}
	// Somebody who types 0 may mean "at once".
	if after, err := time.ParseDuration(value); err == nil && after > 0 {
		return &after, nil
	}
	return nil, config.Invalid(fmt.Errorf("--replace-silent-after %.40q: give a time such as 30m or 2h, or off", value))
}

// printOpenOperation says what a mode that is not active means for the open operation. Call it after the mode is
// set, so that it delays nothing, and no operation can begin after it.
func printOpenOperation(ctx context.Context, w io.Writer, f *fleet.Client) {
	open, err := f.OpenOperation(ctx)
	if err != nil {
		fmt.Fprintf(w, "warning: could not read whether an operation is open: %v\n", err)
		return
	}
	if open == nil {
		return
	}

	switch state, err := f.State(ctx); {
	case err != nil || state.Inputs.View.Error != "":
		fmt.Fprintf(w, "Operation %s (%s) is open.\n  → to see how it ends: %s\n", open.ID, open.Title(), advice.Run("suffrage status"))
	case state.Inputs.Open != nil:
		view.PrintOpenInMode(w, state.Inputs, state.Decision)
	}
}

func newPauseCmd() *cobra.Command {
	return pauseCmd(true, &cobra.Command{
		Use:        "pause",
		SuggestFor: []string{"stop"},
		Short:      "Pause new moves and rollouts, until resume",
		Long: action.PauseEffect + `

The pause applies to the whole fleet until suffrage resume. It also refuses
swap, regrade, remove-dead and lead, and a new target waits. Other commands work.
So does a rollout that you begin during the pause, until you pause again.

To undo the open operation, run suffrage operations undo.

Exit codes: 0 paused; 1 not paused, with the reason; 2 wrong arguments or settings.`,
		Example: `  suffrage pause --reason "moving the rack"`,
	})
}

func newResumeCmd() *cobra.Command {
	return pauseCmd(false, &cobra.Command{
		Use:     "resume",
		Short:   "Allow new operations again after pause",
		Long:    "Ends suffrage pause. " + action.ResumeEffect + "\n\nExit codes: 0 resumed; 1 not resumed, with the reason; 2 wrong arguments or settings.",
		Example: "  suffrage resume",
	})
}

func pauseCmd(pause bool, c *cobra.Command) *cobra.Command {
	c.Args = exactArgs()
	c.RunE = withActor(func(c *cobra.Command, f *fleet.Client, actor action.Actor, _ []string) error {
		say, err := action.SetPause{Actor: actor, Paused: pause}.Apply(c.Context(), f)
		if err != nil {
			return err
		}
		shown := view.Pause{Paused: say}
		open, err := f.OpenOperation(c.Context())
		if err == nil && open != nil {
			shown.Open = open.ID
		}
		if !pause {
			return printResultf(c, shown, "resumed by %s\n", say.By)
		}
		return printResult(c, shown, func(w io.Writer) {
			fmt.Fprintf(w, "paused by %s: no new operation starts\n", say.By)
			switch {
			case err != nil:
				fmt.Fprintf(w, "could not read whether an operation is open: %v\n", err)
			case open != nil:
				fmt.Fprintf(w, "operation %s is open: %s\n", open.ID, advice.Run("suffrage operations show %s", open.ID))
				fmt.Fprintf(w, "  → to undo it instead: %s\n", advice.Run("suffrage operations undo"))
			}
			if r, err := f.Rollout(c.Context()); err == nil && r != nil && r.State == rollout.Running {
				fmt.Fprintf(w, "%s begins no further host: %s\n", r, advice.Run("suffrage rollout status"))
			}
		})
	})
	actorFlags(c)
	return c
}
