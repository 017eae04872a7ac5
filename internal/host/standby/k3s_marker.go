package standby

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/deploy"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/membership/host"
)

// K3s's uninstall script knows nothing of the units and drop-ins that Suffrage leaves, but it empties K3s's data
// directory. So each of them depends on a file there, and has no effect on a later K3s. The marker is neither in
// server/db, which a restore deletes, nor in /etc/rancher/k3s, which playbooks empty.
//
// What a start of the twin finds decides what it does:
//
//   - The marker: it starts K3s.
//   - No data, no binary, or a disk on their path that is not mounted: it fails, and Restart= tries again. So a disk
//     that mounts late only delays K3s. These tries do not count as crashes.
//   - K3s's data without the marker: it tries again too, because a script may still mount a disk over them. Suffrage
//     does not create the marker then, because it cannot tell old files from the right ones.
//   - Such data, while K3s runs in the other role: it ends, because they belong to a reinstalled K3s.
//   - That K3s was uninstalled, or has not run since it was installed again: it ends.

const (
	// MarkerName is the marker's name in K3s's data directory.
	MarkerName = "suffrage-role"
	MarkerText = "Suffrage's units and drop-ins for K3s have effect only while this file exists.\n" +
		"K3s's uninstall script deletes it. Do not delete it unless K3s's journal says so.\n"

	// agentVariablesName is the file in K3s's data directory that names the settings of K3s's agent after a leave.
	agentVariablesName = "suffrage-agent.env"

	// RoleDropIn guards a unit of K3s after a leave.
	RoleDropIn = "suffrage-role.conf"
)

func (h Host) MarkerFile() string { return filepath.Join(h.K3s.DataDir, MarkerName) }

func (h Host) AgentVariablesFile() string { return filepath.Join(h.K3s.DataDir, agentVariablesName) }

// K3sUnitNames returns the units of K3s's roles.
func (h Host) K3sUnitNames() []string {
	return slices.DeleteFunc([]string{h.ServerUnitName(), h.K3s.AgentUnit}, func(unit string) bool { return unit == "" })
}

func DropInPath(unit, name string) string { return path.Join(dropInDir, unit+".d", name) }

// These are parts of the scripts in K3s's units, which have to work without Suffrage's program.
const (
	// findDataScript sets $data. It follows an owner who has moved K3s's data directory, and the marker with it.
	findDataScript = `data="@DATA@"; test -e "$$data/suffrage-role" || { \
    moved=$$(grep -hs "^data-dir:" "@CONFIG@" "@CONFIG@.d"/*.yaml | grep -o "/[[:alnum:]/._-]*" | tail -n 1); \
    data=$${moved:-$${K3S_DATA_DIR:-$$data}}; }`
	// hasRunScript fails after K3s's uninstall script, until a K3s runs again. A playbook may delete the second file, and
	// a server without a kubelet lacks the first.
	hasRunScript = `test -e /var/lib/kubelet || test -L /var/lib/kubelet || test -e "@CONFIG@.d/99-suffrage.yaml"`
)

// FillK3sTemplate returns a file of deploy/systemd/k3s for this host. more are further placeholders, each with its value.
func (h Host) FillK3sTemplate(name string, more ...string) string {
	// This shell function succeeds if a mount at a folder, or above it, is configured and not active.
	lacksDiskScript := strings.TrimSpace(deploy.SystemdFile("k3s/lacks-disk.part"))

	// This script ends with a failure unless $data has the marker.
	requireMarkerScript := strings.TrimSpace(deploy.SystemdFile("k3s/require-marker.part"))

	scripts := strings.NewReplacer("@FIND_DATA@", findDataScript, "@HAS_RUN@", hasRunScript, "@LACKS_DISK@", lacksDiskScript,
		"@REQUIRE_MARKER@", requireMarkerScript)
	values := strings.NewReplacer(append(more,
		"@DATA@", h.K3s.DataDir, "@MOUNTS@", joinMountUnits(h.K3s.DataDir), "@CONFIG@", h.K3sConfigFile())...)
	return values.Replace(scripts.Replace(deploy.SystemdFile("k3s/" + name)))
}

// insertMarker adds the marker to the actions that write Prepare's files. It precedes the twin, which needs it. It
// follows the fence's drop-ins and the end of an earlier leave's guards, because it gives all leftovers their effect again.
// fences says that Prepare fences the host.
func (h Host) insertMarker(ctx context.Context, files []manifest.Action, fences bool) []manifest.Action {
	marker, twin := h.planEndLeftGuards(), h.findTwinPair().Twin
	if twin == "" {
		return append(files, marker...)
	}
	present := h.presentUnit()
	if fences {
		present = h.K3s.AgentUnit
	}
	marker = append(marker, h.planMarker(ctx, present)...)

	at := slices.IndexFunc(files, func(a manifest.Action) bool { return a.Path == twinPath(twin) })
	if at < 0 {
		at = len(files)
	}
	return slices.Insert(files, at, marker...)
}

// planMarker plans to write the marker, unless it exists. present is the unit of K3s's role. The other one may be waiting
// for the marker, so it is stopped first.
func (h Host) planMarker(ctx context.Context, present string) (out []manifest.Action) {
	write := h.Files().PlanWrite(h.MarkerFile(), MarkerText)
	for _, unit := range h.K3sUnitNames() {
		if len(write) > 0 && unit != present {
			out = append(out, h.PlanEndWaiting(ctx, unit)...)
		}
	}
	return append(out, write...)
}

// PlanEndWaiting plans to stop a unit that systemd is about to start. It leaves one alone that has a process.
func (h Host) PlanEndWaiting(ctx context.Context, unit string) []manifest.Action {
	if !h.IsWaiting(ctx, unit) {
		return nil
	}
	return []manifest.Action{{Description: "stop " + unit + ", which waits for its next start", Apply: func(ctx context.Context) error {
		return services.Units{Manager: h.Systemd}.Do(ctx, host.JobStop, services.Server(unit, stop.Confirmed()))
	}}}
}

// lacksMarker reports whether a unit is a twin that would not start. Those of older releases need no marker.
func (h Host) lacksMarker(unit string) bool {
	return strings.Contains(h.ReadTwin(unit), MarkerName) && !h.exists(h.MarkerFile())
}

// checkMarker names a twin that would not start.
func (h Host) checkMarker() []Check {
	twin := h.findTwinPair().Twin
	if !h.lacksMarker(twin) {
		return nil
	}
	return []Check{missing("k3s", twin+" does not start without "+h.MarkerFile(), prepareCommand.String())}
}

// planEndLeftGuards plans to end what an earlier leave has written. The actions must follow the fence's drop-ins, which
// decide K3s's role from then on.
func (h Host) planEndLeftGuards() (out []manifest.Action) {
	if h.K3s == nil || h.InContainer() {
		return nil
	}
	for _, unit := range h.K3sUnitNames() {
		out = append(out, h.Files().PlanDelete(DropInPath(unit, RoleDropIn))...)
		out = append(out, h.Files().PlanDelete(LastRoleGuardPath(unit))...)
	}
	// The file itself stays, because it shows that the agent's settings come from the server's.
	if guest.HasLeft(h.Root, h.K3s.AgentUnit) && h.exists(h.AgentVariablesFile()) {
		out = append(out, h.Files().PlanWrite(h.AgentVariablesFile(), "# This host is in a fleet, so Suffrage writes the agent's settings.\n")...)
	}
	return out
}
