package membership

import (
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/fitness/shortage"
)

// This file says what speaks against a host as a voter or as the leader. No concern makes a host unfit, so none takes a
// vote or moves the leader. Concerns count when a host is chosen, under both placements.

const (
	// seriousPauses is a share of the time.
	seriousPauses = 0.2
	// stuckConnections is how many connections in a row must lose their large packets until that is no chance.
	stuckConnections = 3
	// A link is lossy from both of these: a number of pings, and a share of all.
	fewestLost, lossyShare = 3, 0.01
)

// concernsAbout returns what speaks against a host.
func (a *assessment) concernsAbout(host string) concerns {
	h, cache := a.hosts[host], a.readingsOf(host)
	if h == nil || cache.hasConcerns {
		return cache.concerns
	}

	var all concerns
	add := func(isSerious bool, text string) {
		if text != "" {
			all = append(all, concern{text, isSerious})
		}
	}

	// If all voters have a warning too, a host with it is no step back.
	for _, s := range a.warnedSignals(host) {
		add(!every(a.voters, func(v string) bool { return a.describeWarning(v, s) != "" }), a.describeWarning(host, s))
	}
	add(true, a.describeMemoryShortage(host))
	add(true, h.describeNodeConcern())

	if h.Reachable { // otherwise its facts are old
		add(true, h.describePauses())
		add(true, h.describeThrashing())
		add(true, a.describeComingOutage(h))
		add(true, a.describeLargePacketLoss(h))
		add(false, a.describePacketLoss(h))
		add(false, h.describeUpkeep())
		add(false, h.describeDiskConcern())
	}
	if h.Reachable && len(all) == 0 { // the other concerns say more
		add(false, h.describeRecentLoad())
	}
	add(false, a.describeClockOffset(host))

	cache.concerns, cache.hasConcerns = all, true
	return all
}

// hasSeriousConcern reports whether a host comes last.
func (a *assessment) hasSeriousConcern(host string) bool {
	return a.concernsAbout(host).serious() != nil
}

func formatShare(share float64) string { return fitness.Figure(share).Text("ratio") }

// warnedSignals returns the signals that rank hosts, and in which this one is past the limit. They are sorted.
func (a *assessment) warnedSignals(host string) []fitness.Signal {
	signals := each(a.readingsOf(host).warnings, func(r *fitness.Reading) fitness.Signal { return r.Signal })
	if a.describeSteal(host) != "" {
		signals = append(signals, fitness.CPUPressure)
	}
	slices.Sort(signals)
	return slices.Compact(signals)
}

// describeWarning says that a host is past the limit of a signal that ranks, or returns "". Steal counts as CPU pressure.
func (a *assessment) describeWarning(host string, s fitness.Signal) (text string) {
	for _, r := range a.readingsOf(host).warnings {
		if r.Signal == s {
			text = max(text, s.Spec().Name+" "+r.Figure.Text(s.Unit())) // the order of the inputs decides nothing
		}
	}
	if text == "" && s == fitness.CPUPressure {
		return a.describeSteal(host)
	}
	return text
}

// describeSteal says that a host's hypervisor keeps much of its processor time, or returns "".
func (a *assessment) describeSteal(host string) string {
	h := a.hosts[host]
	steal := h.Facts.System.Steal
	if s := h.Facts.Symptoms; s != nil {
		steal = max(steal, s.Load.Steal)
	}
	if h.Reachable && shortage.OfProcessor(steal) {
		return "its hypervisor keeps " + formatShare(steal) + " of its processor time"
	}
	return ""
}

// describeMemoryShortage says that a host often lacks safe memory by its record, or returns "".
func (a *assessment) describeMemoryShortage(host string) string {
	record := a.reading(host, fitness.Memory).Record
	if record == nil || record.Windows < fitness.FewWindows {
		return ""
	}

	needs := a.leastMemory(host)
	if !a.isVoter(host) && !a.hasVotedWithinRecord(host) { // otherwise its record includes a server
		needs += a.serverMemory()
	}
	if record.Tail >= needs {
		return ""
	}
	return fmt.Sprintf("by its record it often has only %s of memory available, and a vote needs %s", record.Tail.Text("B"), needs.Text("B"))
}

// describeThrashing says that a host lacks memory now, or returns "".
func (h *Host) describeThrashing() string {
	switch s := h.Facts.Symptoms; {
	case s == nil || !shortage.ThreatensEtcd(s.Load):
		return ""
	case s.Load.OOMKills > 0:
		return "it has run out of memory, and its kernel has killed a process"
	case s.Load.Memory >= shortage.Severe:
		return "its processes wait for memory " + formatShare(s.Load.Memory) + " of the time"
	}
	return "it thrashes for lack of memory"
}

// describeRecentLoad says that a host has just been short of something, or returns "". A minute proves little.
func (h *Host) describeRecentLoad() string {
	if s := h.Facts.Symptoms; s != nil && shortage.IsOverloaded(s.Load) {
		return "it was overloaded in the last minute"
	}
	return ""
}

// hasVotedWithinRecord reports whether a host has lost a vote so recently that its record still shows that time.
func (a *assessment) hasVotedWithinRecord(host string) bool {
	return slices.ContainsFunc(a.history, func(op Operation) bool {
		return op.Out == host && op.Outcome == Completed && a.in.Now.Sub(op.Ended) < a.recordLength(host)
	})
}

// describeNodeConcern says what Kubernetes has against a host, or returns "".
func (h *Host) describeNodeConcern() string {
	switch {
	case h.Node == nil:
		return ""
	case h.Node.Deleting:
		return "its Node is being deleted"
	case h.Node.Cordoned:
		return "its Node is cordoned"
	case h.Node.Upgrade != "":
		return "system-upgrade-controller is upgrading it"
	case h.checkNodeReady() != nil:
		return "its Node is not Ready"
	}
	return ""
}

// describePauses says that a host's etcd keeps standing still, or returns "".
func (h *Host) describePauses() string {
	s := h.Facts.Symptoms
	if !h.Reachable || s == nil || s.Paused < seriousPauses {
		return ""
	}
	return "its etcd stands still " + formatShare(s.Paused) + " of the time"
}

// describeComingOutage says why a host may be lost soon, or returns "".
func (a *assessment) describeComingOutage(h *Host) string {
	if p := h.findK3sProblem(func(p fitness.K3sProblem) bool { return p.FailsStart }); p != nil {
		return "its K3s needs a repair (" + p.Code + ")"
	}

	expiresSoon := func(at int64) bool { return at != 0 && at < a.in.Now.Add(keyMargin).UnixMicro() }
	renewal := h.Facts.Renewal
	isRenewed := a.in.Policy.Distro().Embedded || renewal != nil && renewal.Failed == ""
	switch {
	case h.Facts.ShuttingDown:
		return "it is about to shut down"
	case expiresSoon(h.Facts.OverlayExpires):
		return "its Tailscale key expires within a week"
	case expiresSoon(h.Facts.CertificateExpires) && !isRenewed:
		return "its etcd certificate expires within a week"
	}
	return ""
}

// describeLargePacketLoss says that a host's link loses large packets, or returns "". Pings are small, so they do not
// show that.
func (a *assessment) describeLargePacketLoss(h *Host) string {
	if a.losesPackets(h, func(l fitness.PacketLoss) bool { return l.LargeLost >= stuckConnections }) {
		return "its link loses large packets"
	}
	return ""
}

// describePacketLoss says that a host's link has to send packets again, or returns "".
func (a *assessment) describePacketLoss(h *Host) string {
	isLossy := func(l fitness.PacketLoss) bool {
		return l.Lost >= fewestLost && float64(l.Lost) >= lossyShare*float64(l.Sent)
	}
	if a.losesPackets(h, isLossy) {
		return "its link loses packets"
	}
	return ""
}

// losesPackets reports whether the links between a host and most other voters have a kind of loss. Either end may report it.
func (a *assessment) losesPackets(h *Host, matches func(fitness.PacketLoss) bool) bool {
	reports := func(from *Host, peer string) bool {
		isToPeer := func(l fitness.PacketLoss) bool { return l.Peer == peer && matches(l) }
		return from.Facts.Symptoms != nil && slices.ContainsFunc(from.Facts.Symptoms.Losses, isToPeer)
	}
	return a.isOddToMostVoters(h.Name, func(v string) bool { return reports(h, v) || reports(a.hosts[v], h.Name) })
}

// describeClockOffset says that a host's clock differs from those of most other voters, or returns "".
func (a *assessment) describeClockOffset(host string) string {
	if a.isOddToMostVoters(host, func(v string) bool { return a.clocksDiffer[[2]string{host, v}] }) {
		return "its clock is off"
	}
	return ""
}

// isOddToMostVoters reports whether a trouble of pairs concerns a host with most other voters. One pair does not tell
// which end is to blame.
func (a *assessment) isOddToMostVoters(host string, hasTrouble func(voter string) bool) bool {
	troubled := count(a.voters, func(v string) bool { return v != host && hasTrouble(v) })
	others := count(a.voters, func(v string) bool { return v != host })
	return troubled >= 2 && 2*troubled > others
}

// describeUpkeep says that a host will reboot, or needs its owner. Otherwise it returns "".
func (h *Host) describeUpkeep() string {
	switch f := &h.Facts; {
	case f.System.RebootsBy != "":
		return "it reboots without asking"
	case f.System.NeedsReboot != "":
		return "it needs a reboot"
	case f.Renewal != nil && (f.Renewal.UnknownCA || f.Renewal.Failed != ""):
		return "it cannot renew its certificate"
	case f.Settings != nil && len(f.Settings.Problems) > 0:
		return "it cannot use some of its settings"
	}
	return ""
}

// describeDiskConcern says what a host's fsyncs do not show about its disk, or returns "".
func (h *Host) describeDiskConcern() string {
	switch f := &h.Facts; {
	case f.Symptoms != nil && len(f.Symptoms.Stalls) > 0:
		return "its disk has stalled"
	case f.DiskProblem != "":
		return "Suffrage's agent warns about its disk"
	case f.SnapshotRoom != nil && *f.SnapshotRoom <= 0:
		return "its disk is nearly full"
	}
	return ""
}
