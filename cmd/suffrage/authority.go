package main

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/admission"
	"suffrage/internal/agent"
	"suffrage/internal/apiserver"
	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/version"
)

// issuerIn makes the hosts' kubeconfigs where K3s runs the fleet's etcd.
func issuerIn(dir string) apiserver.Issuer {
	return apiserver.Issuer{File: filepath.Join(dir, admission.KubeconfigFile), Servers: settings.ListedAddresses(admission.ListIn(dir)), Namespace: apiserver.DefaultConfig().Namespace}
}

func newAuthorityCmd() *cobra.Command {
	var dir string
	var validity time.Duration
	c := &cobra.Command{
		Use:   "authority",
		Short: "Let new hosts into the fleet, and sign certificates and the list of hosts",
		Long: `Runs as suffrage-authority.service on the host on which 'suffrage init' was typed. It
has the fleet's secret key. New hosts connect to port 7404 and prove that they have a
valid code. The authority signs their certificate and the new list of hosts, and sends
the list to all hosts. Hosts renew their certificates here when a third to a half of
the time is left.

You may stop it and take its folder offline. Hosts that want to join or to renew their
certificate then wait until it runs again. 'suffrage status' says when that is urgent.

With authority.announce in the settings it announces the fleet on the local network,
where 'suffrage join' without an address lists it.

It runs as a user of its own. No other service can read its folder.

Exit codes: 0 stopped normally; 1 it could not listen, or read its folder, with the
reason; 2 wrong options.`,
		Example: "  suffrage authority",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if validity < identity.MinValidity || validity > 10*identity.DefaultValidity {
				return config.Invalid(fmt.Errorf("--validity %s: allowed are 1h to 87600h", validity))
			}
			o := admission.Options{
				Dir: dir, Validity: validity, Software: version.This().String(), Etcd: etcdVersion, Log: newLog(c),
				Agents: func(key *identity.Key, roster func() *identity.Roster) admission.Agents {
					return agent.NewClient(key, roster)
				},
			}
			if i := issuerIn(dir); i.Readable() {
				o.Kubernetes = i
			}
			s, err := admission.New(o)
			if err != nil {
				return err
			}
			if announces(c, o.Log) {
				go announce(c.Context(), s, o.Log)
			}
			return s.Run(c.Context())
		},
	}
	c.AddCommand(newAuthorityReplaceCmd())
	c.Flags().DurationVar(&validity, "validity", identity.DefaultValidity, "how long the certificates that it signs are valid, 1h to 87600h")
	c.Flags().StringVar(&dir, "dir", settings.Default().AuthorityDir(), "folder with the key, the signed list and the invitations")
	return c
}
