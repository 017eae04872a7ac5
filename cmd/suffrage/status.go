package main

import (
	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/view"
	"suffrage/membership"
)

func newStatusCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show whether etcd works, and how fit each host is",
		Long: `Shows whether etcd works and how many more voters it can lose, then what Suffrage
would do now, and the verdict on each host. It changes nothing. It queries etcd
and the agents directly, so it works even when the controller is down, from any
host with a client certificate.

Exit codes: 0 the status was shown; 1 it could not be read, or with --exit-code
nobody knows whether etcd works; 2 wrong arguments or settings; 4 with
--exit-code, the quorum is lost; 5 with --exit-code, etcd works but cannot lose
another voter; 6 with --exit-code, a quorum answers but writes fail.`,
		Example: "  suffrage status\n  suffrage status --exit-code >/dev/null || echo look at it\n  suffrage status -o json | jq .decision.kind",
		Args:    cobra.NoArgs,
	}
	tell := c.Flags().Bool("exit-code", false, "exit with 4, 5 or 6 if etcd fails or is at risk")
	c.RunE = withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
		stop := f.ReportSlowGather()
		l, err := f.State(c.Context()) // the output itself warns of a split
		stop()
		if err != nil {
			return err
		}
		if q := membership.ServiceOf(l.Inputs).State; q != membership.ServiceLost && q != membership.ServiceUnknown {
			stop := noteSlow(c, "Waiting for the host with the fleet's address")
			l.Address = f.VirtualIP(c.Context())
			stop()
		}
		s := view.NewStatus(f.Settings, l)
		if err := printResult(c, s, s.Print); err != nil {
			return err
		}
		if code := statusExitCode(s); *tell && code != exitOK {
			return &exitError{code: code}
		}
		return nil
	})
	return c
}

func statusExitCode(s view.Status) int {
	switch s.Quorum.State {
	case membership.ServiceSafe:
		return exitOK
	case membership.ServiceEdge:
		return exitEdge
	case membership.ServiceLost:
		return exitLost
	case membership.ServiceReadOnly:
		return exitWrites
	}
	return exitFailed
}
