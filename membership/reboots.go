package membership

import "fmt"

// warnReboots warns about hosts that need a reboot, and about those that would reboot without asking.
func (in Inputs) warnReboots() (out []string) {
	for _, h := range in.View.Hosts {
		if !h.Reachable {
			continue
		}
		if why := h.Facts.System.NeedsReboot; why != "" && !in.isInMaintenance(h.Name) {
			text := fmt.Sprintf("%s needs a reboot for %s: suffrage host reboot %[1]s", h.Name, why)
			switch {
			case in.Policy.Maintenance != "" && in.knownMode() == DryRun:
				text += "; in another mode the window " + in.Policy.Maintenance + " would reboot it"
			case in.Policy.Maintenance != "":
				text += "; or wait for the window " + in.Policy.Maintenance
			}
			out = append(out, text)
		}
		if by := h.Facts.System.RebootsBy; by != "" {
			out = append(out, fmt.Sprintf("%s reboots by itself (%s) and asks nobody, so two hosts may be down at once (docs/4-operate/reboot.md)", h.Name, by))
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
		return "no host reboots by itself after a restore: suffrage cluster accept " + in.View.ClusterID
	case in.knownMode() == UnknownMode:
		return "no host reboots by itself while etcd cannot be read"
	case p.Mode == DryRun:
		return "no host reboots by itself in dry-run"
	case p.Paused != nil && p.Paused.Value:
		return fmt.Sprintf("no host reboots by itself while Suffrage is paused by %s: suffrage resume", p.Paused.By)
	}
	return ""
}
