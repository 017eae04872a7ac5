package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/setup"
	"suffrage/internal/standby"
)

func newIdentityDatastoreCmd() *cobra.Command {
	var f hostFiles
	var validity time.Duration
	var anew bool
	cmd := &cobra.Command{
		Use:   "datastore",
		Short: "Issue a certificate for clients of this host's datastore endpoint",
		Long: `K3s or a Kubernetes API server on this host needs this certificate to use the
datastore endpoint (endpoint.listen). The command creates DIR/datastore.key and
DIR/datastore.crt, and prints the flags for K3s.

The certificate works only with the endpoint of this host. It allows reading and
writing all keys, but not changing members.

In a fleet with a signed list the agent renews the certificate. Elsewhere run the
command again. Open connections continue.
--new-key also replaces the key; new connections with the old key are then
refused.`,
		Example: `  suffrage identity datastore
  suffrage identity datastore --validity 2160h
  suffrage identity datastore --new-key     # after the old key leaked`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			own, err := identity.LoadKey(f.path("host.key"))
			if err != nil {
				return err
			}
			host, err := f.self(own, "", "")
			if err != nil {
				return err
			}
			until, err := setup.IssueDatastoreCert(f.dir, f.kept(), host.Name, validity, anew)
			if err != nil {
				return err
			}
			cert, key, ca := f.path(settings.DatastoreCert), f.path(settings.DatastoreKey), f.path("ca.crt")
			fmt.Fprintf(cmd.ErrOrStderr(), "issued for clients on %s, valid until %s; %s\n", host.Name, until.Format(time.RFC3339), f.renewer())
			return printResultf(cmd, map[string]any{"host": host.Name, "certificate_file": cert, "key": key, "ca": ca, "not_after": until}, "--datastore-cafile=%s\n--datastore-certfile=%s\n--datastore-keyfile=%s\n", ca, cert, key)
		},
	}
	f.flags(cmd)
	cmd.Flags().DurationVar(&validity, "validity", identity.DefaultValidity, "how long the certificate is valid, 1h to 87600h")
	cmd.Flags().BoolVar(&anew, "new-key", false, "also replace the key")
	return cmd
}

// kept is the folder in which the agent renews this host's certificates, empty where a person does.
func (f *hostFiles) kept() string {
	if _, err := f.hosts().LoadList(); err != nil {
		return ""
	}
	return standby.Kept(f.settings.Data)
}

func (f *hostFiles) renewer() string {
	if f.kept() == "" {
		return "run this command again before then"
	}
	return "the agent renews it"
}
