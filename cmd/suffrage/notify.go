package main

import (
	"io"
	"slices"

	"github.com/spf13/cobra"

	"suffrage/internal/daemon"
	"suffrage/internal/show/view"
)

func newNotifyCmd() *cobra.Command {
	c := &cobra.Command{
		Use:     "notify",
		Short:   "Test the notifications that tell you about problems",
		Example: "  sudo suffrage notify test",
	}
	c.AddCommand(&cobra.Command{
		Use:   "test",
		Short: "Send a test notification to each URL of this host",
		Long: `Sends one notification to each URL that this host has, and names the other hosts
with the same URL. It needs no quorum, and it never prints a URL.
docs/4-operate/notify.md shows URLs for ntfy, e-mail, chat and webhooks.

Exit codes: 0 all were delivered; 1 one was not, with the reason; 2 there is no
URL, or wrong arguments or settings.`,
		Example: "  sudo suffrage config set --local notify -   # asks for the URLs\n  sudo suffrage notify test",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			results, err := daemon.SendTestNotification(c.Context(), configPath(c), progressOf(c))
			if err != nil {
				return err
			}
			err = printResult(c, results, func(w io.Writer) { view.PrintNotifyResults(w, results) })
			if err == nil && slices.ContainsFunc(results, func(r view.NotifyResult) bool { return r.Error != "" }) {
				return &exitError{code: exitFailed}
			}
			return err
		},
	})
	return c
}
