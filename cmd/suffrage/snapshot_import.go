package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/hostconfig"
)

func newSnapshotImportS3Cmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "import-s3",
		Short: "Send backups to the S3 bucket that K3s uses",
		Long: `Copies the etcd-s3 options of this host's K3s server into Suffrage's settings
and secrets, also from K3s's etcd-s3-config-secret. It shows them first, and
changes nothing in K3s. Then it restarts the agent and the controller, and lists
the bucket. Run it on each server, and again when K3s's options change.

Exit codes: 0 the bucket answers; 1 it does not, or K3s has none; 2 wrong
arguments or settings.`,
		Example: "  sudo suffrage snapshot import-s3",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			done, err := perform(c, &fleet.Client{Progress: progressOf(c)}, &hostconfig.ImportS3{Path: configPath(c)})
			if err != nil {
				if done != nil {
					done.PrintLocal(c.ErrOrStderr())
				}
				return err
			}
			return printResult(c, *done, func(w io.Writer) {
				done.PrintLocal(w)
				fmt.Fprintf(w, "Next: %s\n", advice.Sudo("suffrage snapshot backup"))
			})
		},
	}
	c.Flags().Bool("yes", false, "do not ask for confirmation")
	return c
}

func offerK3sBucket(c *cobra.Command, s settings.Settings) {
	if note := hostconfig.OfferK3sBucket(c.Context(), s); note != "" {
		progressOf(c).Printf("%s", note)
	}
}
