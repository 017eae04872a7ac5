package leaving

import (
	"cmp"
	"context"
	"errors"

	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/internal/k3s/nextstart"
)

// Hold keeps K3s's server from starting an old datastore. Run it before any guard goes, and before the host list changes,
// because Restart= needs no command. With dry it only returns its lines.
func (h Host) Hold(ctx context.Context, d Departure, dry bool) (did []string, err error) {
	return manifest.Apply(ctx, h.planHold(d), dry)
}

func (h Host) planHold(d Departure) (out []manifest.Action) {
	if !d.MustStayOff() {
		return nil
	}

	unit := h.ServerUnitName()
	out = append(out, manifest.Action{Description: "disable and stop " + unit, Apply: func(ctx context.Context) error {
		return services.Installed(h.Systemd).DisableAndStop(ctx, services.Server(unit, stop.Confirmed()))
	}})
	if d.MovesDatastore() || d.Outcome == nextstart.Exits { // an interrupted exchange has a rest
		say := "move the old datastore " + h.Datastore + " aside, and put a fence in its place"
		out = append(out, manifest.Action{Description: say, Apply: h.exchangeDatastore})
	}
	return out
}

func (h Host) exchangeDatastore(context.Context) error {
	s, err := h.ReadStanding()
	if err != nil {
		return err
	}
	if s.Running {
		return errors.New("a process has it open")
	}
	mark := durable.AsideMark("removed", h.Now()) + "-" + cmp.Or(s.Member, "unknown")
	return datafence.Replacer{Before: func(string) {}}.Replace(h.underRoot(h.Datastore), mark)
}
