package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/view"
)

func newQualifyCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "qualify [HOST...]",
		Short: "Test which hosts are good enough for a vote",
		Long: `Checks that a host is prepared and answers, that its disk has room, and that all
measurements are within their limits, also to every voter. Without HOST it checks
all. Marks are shown, but do not count. It changes nothing.

If there is no etcd yet, it also prints the settings that make the best hosts the
first voters, for suffrage cluster create.

--for repeats the checks for that long and reports each change. At the end it
shows how much of the time each host qualified (TIME), its longest failure, its
slowest round trip to a voter, and how often a relay was used. Run it for a day or
longer to test disks, Wi-Fi and relays. Ctrl-C ends it early.

Exit codes: 0 all hosts qualified all the time; 1 one did not, or could not be
checked; 2 wrong arguments or settings.`,
		Example:           "  suffrage qualify\n  suffrage qualify h4 h5 --for 24h\n  suffrage qualify -o json",
		ValidArgsFunction: completeHosts,
	}
	lasts := c.Flags().Duration("for", 0, "repeat the checks for this long, at most 720h")
	c.RunE = func(c *cobra.Command, args []string) error {
		if *lasts < 0 || *lasts > 720*time.Hour {
			return config.Invalid(fmt.Errorf("--for %v: allowed are 0s to 720h", *lasts))
		}
		f, err := fleet.Open(configPath(c), progressOf(c))
		if err != nil {
			return err
		}
		defer f.Close()
		f.CheckSplit(c.Context())
		if err := f.CheckHosts(args); err != nil {
			return err
		}
		q, err := view.Qualify(c.Context(), f, args, *lasts, c.ErrOrStderr())
		if err != nil {
			return err
		}
		if wantsJSON(c) {
			err = view.WriteJSON(c.OutOrStdout(), q.Hosts)
		} else {
			q.Print(c.OutOrStdout(), *lasts > 0)
			q.PrintFirstVoters(c.OutOrStdout())
		}
		if err == nil && slices.ContainsFunc(q.Hosts, func(h *view.Qualified) bool { return h.Qualified < h.Looks }) {
			return &exitError{code: exitFailed}
		}
		return err
	}
	return c
}
