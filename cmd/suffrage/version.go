package main

import (
	"github.com/spf13/cobra"
	etcd "go.etcd.io/etcd/api/v3/version"

	"suffrage/internal/base/version"
)

// VersionOutput is what `suffrage version -o json` prints.
type VersionOutput struct {
	version.Build
	// Etcd is the version of the etcd server in this program.
	Etcd string `json:"etcd"`
}

func newVersionCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print Suffrage's version",
		Long: `Prints the release, or "` + version.Next + `-dev" with the commit for a development build. All hosts of
a fleet should run the same version. -o json also shows the full commit and the
version of the built-in etcd.`,
		Example: "  suffrage version",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			b := version.This()
			return printResultf(c, VersionOutput{b, etcd.Version}, "%s version %s\n", c.Root().DisplayName(), b)
		},
	}
}
