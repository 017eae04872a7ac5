package main

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/admission"
	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/nearby"
	"suffrage/internal/settings"
	"suffrage/internal/setup"
	"suffrage/internal/view"
)

func newJoinCmd() *cobra.Command {
	var o setup.Options
	c := &cobra.Command{
		Use:   "join [ADDRESS [CODE]]",
		Short: "Bring this host into a fleet",
		Long: `Sets up this host in one step. 'suffrage init' and 'suffrage host invite' print the
whole line. A code works for one host and 15 minutes. If the command is interrupted,
type the same line again within a day.

This host sends the code only to the fleet that made it. It gets its certificate and
the signed list of hosts, installs the services and starts them. It gets a vote only if
the fleet still waits for its first voters ('suffrage init --voters 3').

Without a CODE you compare two keys. First this command shows the fleet's key. On the
fleet's first host, 'sudo suffrage host pending' must show the same. Then it shows this
host's key, and waits until you confirm that with 'sudo suffrage host admit' there.

If K3s runs the fleet's etcd, K3s must already run here, as a server or an agent of the
same cluster. It does not restart, and your K3s files stay as they are.

Without an ADDRESS it changes nothing. It lists the fleets that announce themselves on
the local network (authority.announce in the settings), with the command to type next.

Exit codes: 0 done; 1 the fleet did not let this host in, no fleet announces itself, or
something failed, with what to do; 2 wrong arguments or settings, or not root.`,
		Example: "  sudo suffrage join 100.64.0.1 CODE\n  sudo suffrage join 100.64.0.1\n  suffrage join",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 2 {
				return config.Invalid(fmt.Errorf("join takes the line that 'sudo suffrage host invite' prints: ADDRESS and CODE; got %d arguments", len(args)))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return listNearby(c)
			}
			o.ConfirmFleet = func(at netip.Addr, key identity.Fingerprint) error {
				if given, _ := c.Flags().GetString("fingerprint"); given != "" {
					if given != key.String() {
						return fmt.Errorf("nothing was sent: --fingerprint is %s, and the fleet at %s has another key", given, at)
					}
					return nil
				}
				if !atTerminal(c) {
					return config.Invalid(fmt.Errorf("nothing was sent: nobody is at a terminal to compare the fleet's key: add --fingerprint %s if 'sudo suffrage host pending' shows the same on the fleet's first host", key))
				}
				return confirmed(c, "Does 'sudo suffrage host pending' show the same key on the fleet's first host?")
			}
			return install(c, o, func(ctx context.Context, o setup.Options) (*view.JoinResult, string, error) {
				return setup.Join(ctx, o, args[0], args[1:]...)
			})
		},
	}
	installFlags(c, &o)
	c.Flags().String("fingerprint", "", "the fleet's key, for a script that joins without a code; else you are asked")
	return c
}

// lookFor is how long fleets on the local network have to answer.
const lookFor = 3 * time.Second

// listNearby shows the fleets that announce themselves on the local network.
func listNearby(c *cobra.Command) error {
	stop := noteSlow(c, "Looking for fleets on the local network")
	found, err := nearby.Look(c.Context(), lookFor)
	stop()
	if err != nil {
		return fmt.Errorf("%w: run 'sudo suffrage host invite' on the fleet's first host, then type here the line that it prints", err)
	}
	fleets := []view.NearbyFleet{}
	for _, f := range found {
		at := f.Authority.String()
		if f.Authority.Port() == admission.DefaultPort {
			at = f.Authority.Addr().String()
		}
		fleets = append(fleets, view.NearbyFleet{Host: f.Host, Address: at, Fingerprint: f.Fingerprint, Next: "sudo suffrage join " + at})
	}
	w := c.OutOrStdout()
	if wantsJSON(c) {
		if err := view.WriteJSON(w, fleets); err != nil {
			return err
		}
	} else {
		for _, f := range fleets {
			fmt.Fprintf(w, "The fleet of %s has the key %s. To join it:\n  %s\n", f.Host, f.Fingerprint, f.Next)
		}
	}
	if len(fleets) == 0 {
		return fmt.Errorf(`no fleet announces itself on the local network
On the fleet's first host run 'sudo suffrage host invite', then type here the line that it prints.
Or have it announced: set authority.announce: true in %s there, then run 'sudo systemctl restart suffrage-authority'`, settings.DefaultPath)
	}
	return nil
}
