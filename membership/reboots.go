package membership

import "suffrage/internal/base/advice"

// warnReboots warns about hosts that need a reboot, and about those that would reboot without asking.
func (in Inputs) warnReboots() (out []advice.Text) {
	for _, h := range in.View.Hosts {
		if !h.Reachable {
			continue
		}
		if why := h.Facts.System.NeedsReboot; why != "" && !in.isInMaintenance(h.Name) {
			text := advice.Textf("%s needs a reboot for %s: %s", h.Name, why, advice.Run("suffrage host reboot %s", h.Name))
			switch {
			case in.Policy.Maintenance != "" && in.knownMode() == DryRun:
				text = advice.Textf("%s; in another mode the window %s would reboot it", text, in.Policy.Maintenance)
			case in.Policy.Maintenance != "":
				text = advice.Textf("%s; or wait for the window %s", text, in.Policy.Maintenance)
			}
			out = append(out, text)
		}
		if by := h.Facts.System.RebootsBy; by != "" {
			out = append(out, advice.Textf("%s reboots by itself (%s) and asks nobody, so two hosts may be down at once (docs/4-operate/reboot.md)", h.Name, by))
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
	case in.View.isClusterReplaced():
		return advice.Textf("no host reboots by itself after a restore: %s", advice.Run("suffrage cluster accept %s", in.View.ClusterID)).Plain()
	case in.knownMode() == UnknownMode:
		return "no host reboots by itself while etcd cannot be read"
	case p.Mode == DryRun:
		return "no host reboots by itself in dry-run"
	case p.isPaused():
		return advice.Textf("no host reboots by itself while Suffrage is paused by %s: %s", p.Paused.By, advice.Run("suffrage resume")).Plain()
	}
	return ""
}
