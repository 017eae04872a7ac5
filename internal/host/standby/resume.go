package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
)

// StoppedServicesFile names the services that were enabled when the package was removed. Its script writes them there.
const StoppedServicesFile = manifest.Dir + "/stopped-services"

// planResume plans to enable and start the services that the package's removal has stopped.
func (h Host) planResume() (out []manifest.Action, err error) {
	stopped, err := h.listStoppedServices()
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}

	units := services.Installed(h.Systemd)
	for _, unit := range []string{agentUnit, controllerUnit, authorityUnit, addressUnit} {
		if slices.Contains(stopped, unit) {
			out = append(out, manifest.Action{Description: "enable and start " + unit, Apply: func(ctx context.Context) error {
				if err := units.SetEnabled(ctx, true, unit); err != nil {
					return err
				}
				return units.QueueStart(ctx, unit)
			}})
		}
	}
	return append(out, h.Files().PlanDelete(StoppedServicesFile)...), nil
}

func (h Host) listStoppedServices() ([]string, error) {
	text, err := manifest.ReadSmallFile(h.underRoot(StoppedServicesFile))
	if !errors.Is(err, fs.ErrNotExist) {
		return strings.Fields(string(text)), err
	}

	// The scripts of older releases write no such file.
	m, err := h.Files().Read()
	if err != nil || m == nil || !m.K3sReleased {
		return nil, err
	}
	stopped := []string{agentUnit, controllerUnit}
	if h.exists(h.Data + "-authority") {
		stopped = append(stopped, authorityUnit)
	}
	return stopped, nil
}
