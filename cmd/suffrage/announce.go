package main

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"suffrage/internal/admission"
	"suffrage/internal/nearby"
	"suffrage/internal/settings"
)

// announces reports whether the owner wants the fleet to be announced. Hosts can join without that, so wrong settings
// do not stop the authority.
func announces(c *cobra.Command, log *slog.Logger) bool {
	path := configPath(c)
	// The unit cannot read the folder of the settings. Systemd hands it the file.
	if dir := os.Getenv("CREDENTIALS_DIRECTORY"); dir != "" && !c.Flags().Changed("config") {
		path = filepath.Join(dir, filepath.Base(settings.DefaultPath))
	}
	s, err := settings.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("authority.announce is not known, so the fleet is not announced; run 'sudo suffrage config check'", "err", err)
	}
	return err == nil && s.Authority.Announce
}

// announce shows the fleet to hosts on the local network until the context ends.
func announce(ctx context.Context, s *admission.Server, log *slog.Logger) {
	log.Info("the fleet is announced on the local network")
	err := nearby.Announce(ctx, func() nearby.Fleet {
		l := s.List()
		return nearby.Fleet{Host: authorityHost(l), Authority: l.Authority, Fingerprint: s.Fingerprint()}
	})
	if err != nil {
		log.Warn("the fleet is not announced on the local network; to let a host join, run 'sudo suffrage host invite'", "err", err)
	}
}
