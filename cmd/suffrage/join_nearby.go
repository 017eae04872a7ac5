package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/admission"
	"suffrage/internal/identity"
	"suffrage/internal/nearby"
	"suffrage/internal/settings"
	"suffrage/internal/view"
)

// lookFor is how long fleets on the local network have to answer.
const lookFor = 3 * time.Second

// NearbyFleet is a fleet that `suffrage join` without an address lists.
type NearbyFleet struct {
	// Host is the name of the fleet's first host.
	Host string `json:"host"`
	// Address is where its authority listens, with a port if that is not 7404.
	Address string `json:"address"`
	// Fingerprint is the key that the fleet claims to have. Anybody on the network can claim any.
	Fingerprint identity.Fingerprint `json:"fingerprint"`
	// Next is the command that joins it.
	Next string `json:"next"`
}

// listNearby shows the fleets that announce themselves on the local network.
func listNearby(c *cobra.Command) error {
	stop := noteSlow(c, "Looking for fleets on the local network")
	found, err := nearby.Look(c.Context(), lookFor)
	stop()
	if err != nil {
		return fmt.Errorf("%w: run 'sudo suffrage host invite' on the fleet's first host, then type here the line that it prints", err)
	}
	fleets := []NearbyFleet{}
	for _, f := range found {
		at := f.Authority.String()
		if f.Authority.Port() == admission.DefaultPort {
			at = f.Authority.Addr().String()
		}
		fleets = append(fleets, NearbyFleet{f.Host, at, f.Fingerprint, "sudo suffrage join " + at})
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
