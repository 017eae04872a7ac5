package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	systemdunit "github.com/coreos/go-systemd/v22/unit"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/host/twinunit"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// A disk that is not mounted looks like a K3s without data. Only a link that leads nowhere, or a mount unit that is not
// active, tells the two apart.

// FindMissingDisk says what shows that a disk on the path to K3s's datastore is missing. It returns "" if nothing does.
func (h Host) FindMissingDisk(ctx context.Context) string {
	if h.K3s == nil || h.InContainer() || h.exists(filepath.Join(h.Datastore, "member")) {
		return ""
	}

	for dir := h.Datastore; dir != "/"; dir = filepath.Dir(dir) {
		target, linkErr := os.Readlink(h.underRoot(dir))
		if _, err := os.Stat(h.underRoot(dir)); linkErr == nil && errors.Is(err, fs.ErrNotExist) {
			return fmt.Sprintf("%s is a link to %s, which is missing", dir, text.Line(target))
		}
	}

	for _, unit := range twinunit.MountUnits(h.resolveLinks(h.Datastore)) {
		if mount, err := h.Systemd.File(ctx, host.Systemd{Name: unit}); err == nil && mount.Loaded == "loaded" && !mount.Running {
			return systemdunit.UnitNamePathUnescape(strings.TrimSuffix(unit, ".mount")) + " is not mounted"
		}
	}
	return ""
}

// joinMountUnits returns those names as a value for a unit file.
func joinMountUnits(dir string) string { return strings.Join(twinunit.MountUnits(dir), " ") }

// findMisplacedData returns the problem of a K3s whose data are not lost, but elsewhere than Suffrage looks. It returns
// nil if nothing shows that.
func (h Host) findMisplacedData(ctx context.Context) *fitness.K3sProblem {
	name := h.Entry.Name
	if d, _ := h.findMovedDatastore(ctx); d != nil && !h.hasOutdatedServerTwin(ctx) {
		return &fitness.K3sProblem{Code: distro.DataMoved, FailsStart: true,
			Text: "Suffrage does not find K3s's data on " + name + ": " + h.StripRoot(d.moves[0].Found),
			Next: "on " + name + ", " + d.moves[0].Help}
	}
	if sign := h.FindMissingDisk(ctx); sign != "" {
		return &fitness.K3sProblem{Code: distro.DiskMissing, FailsStart: true,
			Text: "K3s on " + name + " waits for its disk: " + sign,
			Next: "on " + name + ", mount that disk; K3s then starts by itself"}
	}
	return nil
}

// findUnmarkedData returns the problem of a twin that does not start although K3s has data, or nil. Only the owner
// knows whether those are the right data. A marker among old files would start K3s on them, at each boot.
func (h Host) findUnmarkedData(ctx context.Context) *fitness.K3sProblem {
	if h.K3s == nil || !h.lacksMarker(h.presentUnit()) {
		return nil
	}
	if s, err := h.ReadK3sState(ctx); err != nil || !s.HasData || !h.MayLackDisk(s) {
		return nil
	}

	name, unit := h.Entry.Name, h.presentUnit()
	state, then := "waits", advice.Textf("K3s then starts by itself")
	if !h.IsWaiting(ctx, unit) {
		state, then = "is off", advice.Textf("then %s", advice.Sudo("systemctl start %s", unit).On(name))
	}
	return &fitness.K3sProblem{Code: distro.MarkerMissing, FailsStart: true,
		Text: fmt.Sprintf("K3s on %s %s, because its data lack the file %s", name, state, h.MarkerFile()),
		Next: advice.Textf("if K3s's disk is not mounted, mount it; if you have deleted that file, %s; %s",
			advice.Sudo("touch %s", h.MarkerFile()).On(name), then).String()}
}

// hasOutdatedServerTwin reports whether Prepare would write another command line into the server's unit. What the present
// one says about K3s's data then does not count.
func (h Host) hasOutdatedServerTwin(ctx context.Context) bool {
	twin, _ := h.RenderTwin(ctx) // CheckTwin reports the error
	return twin.Unit == h.ServerUnitName() && !h.keepsTwin(ctx, twin) && !twinunit.HasSameStart(twin.Content, h.ReadTwin(twin.Unit))
}
