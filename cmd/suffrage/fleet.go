package main

import (
	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
)

// runFunc is the body of a command.
type runFunc = func(c *cobra.Command, args []string) error

// withFleet opens the fleet for the body of a command.
func withFleet(run func(c *cobra.Command, f *fleet.Client, args []string) error) runFunc {
	return func(c *cobra.Command, args []string) error {
		return useFleet(c, func(f *fleet.Client) error { return run(c, f, args) })
	}
}

func useFleet(c *cobra.Command, use func(*fleet.Client) error) error {
	f, err := fleet.Open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	return use(f)
}

// useState opens the fleet and reads its state.
func useState(c *cobra.Command, use func(*fleet.Client, fleet.State) error) error {
	return useFleet(c, func(f *fleet.Client) error {
		l, err := f.Inspect(c.Context())
		if err != nil {
			return err
		}
		return use(f, l)
	})
}

// saying opens the fleet for a command by which a person says something of hosts.
func saying(c *cobra.Command, hosts []string, use func(*fleet.Client, said) error) error {
	s, err := saidBy(c)
	if err != nil {
		return err
	}
	return useFleet(c, func(f *fleet.Client) error {
		if err := f.CheckHosts(hosts); err != nil {
			return err
		}
		return use(f, s)
	})
}
