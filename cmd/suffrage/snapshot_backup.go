package main

import (
	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/backupfile"
)

func newSnapshotBackupCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "backup",
		Short: "Send a backup off this host now, and prove it",
		Long: `Has this host's agent do now what it does on schedule. It saves a snapshot, and sends
it as an encrypted bundle to another host and to the bucket in snapshots.s3. Then it
starts a temporary etcd from the snapshot, and checks every copy.

It counts as an extra backup, so it does not replace a scheduled one. A backup is
sent but not proven if the voter's data differ from those of the other voters, or
if it lacks K3s's token.

The host needs a key: see suffrage snapshot key.

Exit codes: 0 sent and proven; 1 something failed or it is not proven, with the
reason; 2 wrong arguments or settings.`,
		Example: "  sudo suffrage snapshot backup",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := settings.Load(configPath(c))
			if err != nil {
				return err
			}
			offerK3sBucket(c, s)
			stop := noteSlow(c, "Waiting for the agent to save, send and prove the backup")
			b, err := backupfile.BackUpNow(c.Context(), s)
			stop()
			if err == nil {
				err = printResult(c, b, b.Print)
			}
			if err == nil && b.Failed != "" {
				return advice.Errorf("the backup of %s failed: %s\n  → To try again: %s", b.Host, b.Failed, advice.Sudo("suffrage snapshot backup"))
			}
			return err
		},
	}
}
