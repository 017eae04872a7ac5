package machine

import (
	"context"
	"errors"
	"path/filepath"

	"suffrage/deploy"
	"suffrage/internal/base/durable"
	"suffrage/internal/host/services"
)

// The units of Suffrage's services.
const (
	AuthorityUnit  = "suffrage-authority.service"
	AgentUnit      = "suffrage-agent.service"
	ControllerUnit = "suffrage-controller.service"
	AddressUnit    = "suffrage-address.service"
)

// UnitDir gets the units that no package has installed.
const UnitDir = "/usr/local/lib/systemd/system"

// EnableUnit starts one of Suffrage's units, now and at every boot. It writes the unit if no package has.
func EnableUnit(ctx context.Context, unit string) error {
	if !services.Local().Exists(ctx, unit) {
		text, err := deploy.Systemd.ReadFile("systemd/" + unit)
		if err != nil {
			return err
		}
		err = errors.Join(durable.MkdirPublic(UnitDir), durable.WriteFile(filepath.Join(UnitDir, unit), text, 0o644))
		if err := errors.Join(err, services.Local().Reload(ctx)); err != nil {
			return err
		}
	}
	return services.Local().EnableAndStart(ctx, unit)
}
