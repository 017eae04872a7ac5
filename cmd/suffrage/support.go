package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"suffrage/internal/base/config"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
	"suffrage/internal/show/support"
)

// writeSupport is report --support.
func writeSupport(c *cobra.Command, file string, args []string) error {
	if o, _ := c.Flags().GetString("output"); file == "" || file == "-" || len(args) > 0 || o == "html" || c.Flags().Changed("from") || c.Flags().Changed("to") {
		return config.Invalid(errors.New("--support takes only the name of a new file: sudo suffrage report --support support.tar.gz"))
	}
	var flags []string
	if c.Flags().Changed("config") {
		flags = []string{"--config", configPath(c)}
	}
	s, err := settings.Load(configPath(c)) // if they are wrong, the archive says so
	h := support.Host{Dir: s.Dir, Kept: machine.InheritFiles(s).Kept, Records: s.RecordsDir(), SecretFiles: []string{s.Etcd.PasswordFile}, SettingsErr: err}
	h.Run = func(ctx context.Context, args []string, stdout io.Writer) error {
		var notes strings.Builder
		if code := runAs(ctx, "suffrage", append(args, flags...), stdout, &notes); code != exitOK {
			if _, why, said := strings.Cut(notes.String(), "suffrage: "); said { // progress comes before it
				return errors.New(strings.Join(strings.Fields(why), " "))
			}
			return fmt.Errorf("it ended with exit code %d", code)
		}
		return nil
	}
	if err == nil {
		h.Settings = config.Values(&s)
	}
	if s.Distro().Embedded {
		h.K3s, h.K3sUnits = &s.K3s, []string{s.Agent.Unit, s.K3s.AgentUnit}
	}
	stop := noteSlow(c, "Waiting for etcd, the agents and the journal (timeout 1m)")
	r, err := support.Write(c.Context(), file, h)
	stop()
	if err != nil {
		return err
	}
	return printResult(c, r, r.Print)
}
