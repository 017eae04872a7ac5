package membership

import (
	"fmt"

	"suffrage/internal/base/advice"
)

// warnReboots warns about hosts that need a reboot, and about those that would reboot without asking.
func (in Inputs) warnReboots() (out []Caution) {
	for _, h := range in.View.Hosts {
		if !h.Reachable {
			continue
		}
		if why := h.Facts.System.NeedsReboot; why != "" && !in.isInMaintenance(h.Name) {
			next := advice.From(advice.Run("suffrage host reboot %s", h.Name))
			switch {
			case in.Policy.Maintenance != "" && in.knownMode() == DryRun:
				next = advice.Textf("%s; in another mode the window %s would reboot it", next, in.Policy.Maintenance)
			case in.Policy.Maintenance != "":
				next = advice.Textf("%s; or wait for the window %s", next, in.Policy.Maintenance)
			}
			out = append(out, newCaution("needs-reboot", h.Name, h.Name+" needs a reboot for "+why, next))
		}
		if by := h.Facts.System.RebootsBy; by != "" {
			summary := fmt.Sprintf("%s reboots by itself (%s) and asks nobody, so two hosts may be down at once (docs/4-operate/reboot.md)",
				h.Name, by)
			out = append(out, newCaution("reboots-itself", h.Name, summary, ""))
		}
	}
	return out
}

// RebootsWanted reports whether a host that answers needs a reboot.
func RebootsWanted(in Inputs) bool {
	return len(in.View.hostsThat(func(h Host) bool { return h.Reachable && h.Facts.System.NeedsReboot != "" })) > 0
}

// OnlyByHand says why no host may reboot automatically now, or returns "". The same reasons stop automatic
// defragmentation.
func OnlyByHand(in Inputs) string {
	switch p := in.Policy; {
	case in.View.IsClusterReplaced():
		return "no host reboots by itself after a restore"
	case in.knownMode() == UnknownMode:
		return "no host reboots by itself while etcd cannot be read"
	case p.Mode == DryRun:
		return "no host reboots by itself in dry-run"
	case p.IsPaused():
		return advice.Textf("no host reboots by itself while Suffrage is paused by %s: %s",
			p.Paused.By, advice.Run("suffrage resume")).Plain()
	}
	return ""
}
