package standby

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/host/services"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// presentUnit returns the unit of K3s that the fence allows now. It is "" on a standby that has no unit for K3s's agent.
func (h Host) presentUnit() string {
	if host.Fenced(h.underRoot(h.Data)) != nil {
		return h.K3s.AgentUnit
	}
	return h.ServerUnitName()
}

// FindRunningUnit returns the unit of K3s's role, and when its process started. The time is zero if that is not known.
func (h Host) FindRunningUnit(ctx context.Context) (unit string, started time.Time) {
	unit = cmp.Or(h.presentUnit(), h.ServerUnitName())
	if f, err := h.Systemd.File(ctx, host.Systemd{Name: unit}); err == nil {
		started = f.Started
	}
	return unit, started
}

// WaitsForMarker reports whether a unit is the twin, and cannot run K3s. systemd's retries are then no crashes.
func (h Host) WaitsForMarker(unit string) bool {
	return h.lacksMarker(unit) && unit == h.findTwinPair().Twin
}

// IsWaiting reports whether a unit has no process, and systemd is about to start it.
func (h Host) IsWaiting(ctx context.Context, unit string) bool {
	active, err := h.Systemd.ActiveServices(ctx)
	return err == nil && slices.Contains(active, unit) && !services.Units{Manager: h.Systemd}.IsActive(ctx, unit)
}

// FindTwinProblem returns the problem of a twin that would not start, or nil.
func (h Host) FindTwinProblem(ctx context.Context) *fitness.K3sProblem {
	twin, name := h.findTwinPair().Twin, h.Entry.Name
	if twin == "" || !h.lacksMarker(twin) {
		return nil
	}
	if problem := h.findUnmarkedData(ctx); problem != nil {
		return problem
	}

	text := fmt.Sprintf("%s would not start on %s, because %s is missing", twin, name, h.MarkerFile())
	next := advice.From(prepareCommand.On(name))
	if twin != h.presentUnit() { // like a condition of the owner's, it only keeps the role from changing
		return &fitness.K3sProblem{Code: distro.UnitCondition, Text: text, Next: next.String()}
	}
	if !(services.Units{Manager: h.Systemd}).IsActive(ctx, twin) {
		next = advice.Textf("%s; then %s", next, advice.Sudo("systemctl start %s", twin).On(name))
	}
	return &fitness.K3sProblem{Code: distro.MarkerMissing, FailsStart: true, Text: text, Next: next.String()}
}

// FindPendingReset returns the problem of a server that K3s's own reset has made the only member, and that has not started
// since. It returns nil otherwise. K3s deletes that flag at its next start.
func (h Host) FindPendingReset(ctx context.Context) *fitness.K3sProblem {
	wasReset := h.exists(path.Join(path.Dir(h.Datastore), "reset-flag")) && h.presentUnit() == h.ServerUnitName()
	if !wasReset || (services.Units{Manager: h.Systemd}).IsActive(ctx, h.ServerUnitName()) {
		return nil
	}
	return &fitness.K3sProblem{Code: distro.K3sReset, Text: "K3s on " + h.Entry.Name + " was reset or restored, and has not started since",
		Next: advice.Textf("start no other server; %s", advice.Sudo("systemctl start %s", h.ServerUnitName()).On(h.Entry.Name)).String()}
}

// FindStoppedK3s returns the problem of a K3s that does not run, and that systemd will not start. It returns nil
// otherwise, and also if systemd does not answer.
func (h Host) FindStoppedK3s(ctx context.Context) *fitness.K3sProblem {
	unit, name := h.presentUnit(), h.Entry.Name
	if unit == "" || h.WaitsForMarker(unit) {
		return nil
	}
	f, err := h.Systemd.File(ctx, host.Systemd{Name: unit})
	if err != nil || f.Loaded != "loaded" || f.Running || h.IsWaiting(ctx, unit) {
		return nil
	}
	return &fitness.K3sProblem{Code: distro.K3sOff, Text: fmt.Sprintf("K3s is off on %s: %s is stopped", name, unit),
		Next: advice.From(advice.Sudo("systemctl start %s", unit).On(name)).String()}
}
