package authority

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
	"suffrage/membership/host"
)

// Dirs are the paths at which the CA's folder can be. systemd moves it
// below "private" at the first start, and leaves a symlink.
func Dirs(s settings.Settings) []string {
	dir := s.AuthorityDir()
	return []string{dir, filepath.Join(filepath.Dir(dir), "private", filepath.Base(dir))}
}

// RunsHere reports whether this host has the fleet's CA, ready to run.
func RunsHere(s settings.Settings, l *identity.List) bool {
	return l.Signer().Name == s.Host && admission.Active(s.AuthorityDir())
}

// Start starts the CA's service on this host, now and at every boot.
func Start(ctx context.Context) error { return machine.EnableUnit(ctx, machine.AuthorityUnit) }

// Stop stops the CA's service on this host, if its unit exists.
func Stop(ctx context.Context) error {
	if !HasUnit(ctx) {
		return nil
	}
	return services.Local().Run(ctx, host.JobStop, services.Authority)
}

// HasUnit reports whether the CA's unit is installed on this host.
func HasUnit(ctx context.Context) bool {
	return services.Local().Exists(ctx, machine.AuthorityUnit)
}

// WaitReady waits until the CA on this host answers.
func WaitReady(ctx context.Context, s settings.Settings, progress fleet.Progress) error {
	return procedure.Wait(ctx, progress, 30*time.Second, func(ctx context.Context) string {
		if err := admission.Command(ctx, s.AuthorityDir(), "pending", admission.OwnerRequest{}, &admission.Open{}); err != nil {
			return fmt.Sprintf("the authority does not answer yet (%s says more)", advice.Run("journalctl -u suffrage-authority"))
		}
		return ""
	})
}
