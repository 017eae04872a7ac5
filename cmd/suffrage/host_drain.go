package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/fleet"
	"suffrage/internal/settings"
	"suffrage/membership/kube"
)

func drainFlags(c *cobra.Command) {
	c.Flags().Bool("no-drain", false, "leave the pods on the host")
	c.Flags().Bool("delete-emptydir-data", false, "evict pods although they lose data in emptyDir volumes")
}

// drainingAs is what the settings say, unless the flags say something else.
func drainingAs(c *cobra.Command, s settings.Settings, wait time.Duration) fleet.DrainOptions {
	d := fleet.DefaultDrain(s)
	d.Timeout = max(d.Timeout, wait)
	for name, value := range map[string]*bool{"no-drain": &d.Disabled, "delete-emptydir-data": &d.DeleteEmptyDirData} {
		if c.Flags().Changed(name) {
			*value, _ = c.Flags().GetBool(name)
		}
	}
	return d
}

// undrained says what to do if pods keep a host up.
func undrained(err error) error {
	if d, is := errors.AsType[*kube.DrainError](err); is {
		return &exitError{exitFailed, fmt.Errorf("leave %s on: %w; to leave its pods there, add --no-drain", d.Host, err)}
	}
	return nil
}
