package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/fitness/shortage"
	"suffrage/membership/reason"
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
	add := func(isSerious bool, found *reason.Concern) {
		if found != nil {
			all = append(all, concern{*found, isSerious})
		}
	}

	// If all voters have a warning too, a host with it is no step back.
	for _, s := range a.warnedSignals(host) {
		add(!every(a.voters, func(v string) bool { return a.findWarning(v, s) != nil }), a.findWarning(host, s))
	}
	add(true, a.findMemoryShortage(host))
	add(true, h.findNodeConcern())

	if h.Reachable { // otherwise its facts are old
		add(true, h.findPauses())
		add(true, h.findThrashing())
		add(true, a.findComingOutage(h))
		add(true, a.findLargePacketLoss(h))
		add(false, a.findPacketLoss(h))
		add(false, h.findUpkeep())
		add(false, h.findDiskConcern())
	}
	if h.Reachable && len(all) == 0 { // the other concerns say more
		add(false, h.findRecentLoad())
	}
	add(false, a.findClockOffset(host))

	cache.concerns, cache.hasConcerns = all, true
	return all
}

// hasSeriousConcern reports whether a host comes last.
func (a *assessment) hasSeriousConcern(host string) bool {
	return a.concernsAbout(host).serious() != nil
}

// warnedSignals returns the signals that rank hosts, and in which this one is past the limit. They are sorted.
func (a *assessment) warnedSignals(host string) []fitness.Signal {
	signals := each(a.readingsOf(host).warnings, func(r *fitness.Reading) fitness.Signal { return r.Signal })
	if a.findSteal(host) != nil {
		signals = append(signals, fitness.CPUPressure)
	}
	slices.Sort(signals)
	return slices.Compact(signals)
}

// findWarning returns a concern if a host is past the limit of a signal that ranks. Steal counts as CPU pressure.
func (a *assessment) findWarning(host string, s fitness.Signal) (worst *reason.Concern) {
	for _, r := range a.readingsOf(host).warnings {
		if r.Signal == s && (worst == nil || r.Figure > worst.Figure) { // the order of the inputs decides nothing
			worst = &reason.Concern{Kind: reason.SignalOverLimit, Signal: s, Figure: r.Figure}
		}
	}
	if worst == nil && s == fitness.CPUPressure {
		return a.findSteal(host)
	}
	return worst
}

// findSteal returns a concern if a host's hypervisor keeps much of its processor time.
func (a *assessment) findSteal(host string) *reason.Concern {
	h := a.hosts[host]
	steal := h.Facts.System.Steal
	if s := h.Facts.Symptoms; s != nil {
		steal = max(steal, s.Load.Steal)
	}
	if h.Reachable && shortage.OfProcessor(steal) {
		return &reason.Concern{Kind: reason.Steal, Figure: fitness.Figure(steal)}
	}
	return nil
}

// findMemoryShortage returns a concern if a host often lacks safe memory by its record.
func (a *assessment) findMemoryShortage(host string) *reason.Concern {
	record := a.reading(host, fitness.Memory).Record
	if record == nil || record.Windows < fitness.FewWindows {
		return nil
	}

	needs := a.leastMemory(host)
	if !a.isVoter(host) && !a.hasVotedWithinRecord(host) { // otherwise its record includes a server
		needs += a.serverMemory()
	}
	if record.Tail >= needs {
		return nil
	}
	return &reason.Concern{Kind: reason.OftenShortOfMemory, Figure: record.Tail, Needs: needs}
}

// findThrashing returns a concern if a host lacks memory now.
func (h *Host) findThrashing() *reason.Concern {
	switch s := h.Facts.Symptoms; {
	case s == nil || !shortage.ThreatensEtcd(s.Load):
		return nil
	case s.Load.OOMKills > 0:
		return &reason.Concern{Kind: reason.OOMKill}
	case s.Load.Memory >= shortage.Severe:
		return &reason.Concern{Kind: reason.MemoryPressure, Figure: fitness.Figure(s.Load.Memory)}
	}
	return &reason.Concern{Kind: reason.Thrashing}
}

// findRecentLoad returns a concern if a host has just been short of something. A minute proves little.
func (h *Host) findRecentLoad() *reason.Concern {
	if s := h.Facts.Symptoms; s != nil && shortage.IsOverloaded(s.Load) {
		return &reason.Concern{Kind: reason.RecentLoad}
	}
	return nil
}

// hasVotedWithinRecord reports whether a host has lost a vote so recently that its record still shows that time.
func (a *assessment) hasVotedWithinRecord(host string) bool {
	return slices.ContainsFunc(a.history, func(op Operation) bool {
		return op.Out == host && op.Outcome == Completed && a.in.Now.Sub(op.Ended) < a.recordLength(host)
	})
}

// findNodeConcern returns what Kubernetes has against a host, or nil.
func (h *Host) findNodeConcern() *reason.Concern {
	switch {
	case h.Node == nil:
		return nil
	case h.Node.Deleting:
		return &reason.Concern{Kind: reason.NodeDeleting}
	case h.Node.Cordoned:
		return &reason.Concern{Kind: reason.NodeCordoned}
	case h.Node.Upgrade != "":
		return &reason.Concern{Kind: reason.NodeUpgrading}
	case h.checkNodeReady() != nil:
		return &reason.Concern{Kind: reason.NodeNotReady}
	}
	return nil
}

// findPauses returns a concern if a host's etcd keeps standing still.
func (h *Host) findPauses() *reason.Concern {
	s := h.Facts.Symptoms
	if !h.Reachable || s == nil || s.Paused < seriousPauses {
		return nil
	}
	return &reason.Concern{Kind: reason.EtcdPauses, Figure: fitness.Figure(s.Paused)}
}

// findComingOutage returns why a host may be lost soon, or nil.
func (a *assessment) findComingOutage(h *Host) *reason.Concern {
	if p := h.findK3sProblem(func(p fitness.K3sProblem) bool { return p.FailsStart }); p != nil {
		return &reason.Concern{Kind: reason.K3sNeedsRepair, Code: p.Code}
	}

	expiresSoon := func(at int64) bool { return at != 0 && at < a.in.Now.Add(keyMargin).UnixMicro() }
	renewal := h.Facts.Renewal
	isRenewed := a.in.Policy.Distro().Embedded || renewal != nil && renewal.Failed == ""
	switch {
	case h.Facts.ShuttingDown:
		return &reason.Concern{Kind: reason.ShuttingDown}
	case expiresSoon(h.Facts.OverlayExpires):
		return &reason.Concern{Kind: reason.OverlayKeyExpires}
	case expiresSoon(h.Facts.CertificateExpires) && !isRenewed:
		return &reason.Concern{Kind: reason.CertificateExpires}
	}
	return nil
}

// findLargePacketLoss returns a concern if a host's link loses large packets. Pings are small, so they do not
// show that.
func (a *assessment) findLargePacketLoss(h *Host) *reason.Concern {
	if a.losesPackets(h, func(l fitness.PacketLoss) bool { return l.LargeLost >= stuckConnections }) {
		return &reason.Concern{Kind: reason.LargePacketLoss}
	}
	return nil
}

// findPacketLoss returns a concern if a host's link has to send packets again.
func (a *assessment) findPacketLoss(h *Host) *reason.Concern {
	isLossy := func(l fitness.PacketLoss) bool {
		return l.Lost >= fewestLost && float64(l.Lost) >= lossyShare*float64(l.Sent)
	}
	if a.losesPackets(h, isLossy) {
		return &reason.Concern{Kind: reason.PacketLoss}
	}
	return nil
}

// losesPackets reports whether the links between a host and most other voters have a kind of loss. Either end may report it.
func (a *assessment) losesPackets(h *Host, matches func(fitness.PacketLoss) bool) bool {
	reports := func(from *Host, peer string) bool {
		isToPeer := func(l fitness.PacketLoss) bool { return l.Peer == peer && matches(l) }
		return from.Facts.Symptoms != nil && slices.ContainsFunc(from.Facts.Symptoms.Losses, isToPeer)
	}
	return a.isOddToMostVoters(h.Name, func(v string) bool { return reports(h, v) || reports(a.hosts[v], h.Name) })
}

// findClockOffset returns a concern if a host's clock differs from those of most other voters.
func (a *assessment) findClockOffset(host string) *reason.Concern {
	if a.isOddToMostVoters(host, func(v string) bool { return a.clocksDiffer[[2]string{host, v}] }) {
		return &reason.Concern{Kind: reason.ClockOffset}
	}
	return nil
}

// isOddToMostVoters reports whether a trouble of pairs concerns a host with most other voters. One pair does not tell
// which end is to blame.
func (a *assessment) isOddToMostVoters(host string, hasTrouble func(voter string) bool) bool {
	troubled := count(a.voters, func(v string) bool { return v != host && hasTrouble(v) })
	others := count(a.voters, func(v string) bool { return v != host })
	return troubled >= 2 && 2*troubled > others
}

// findUpkeep returns a concern if a host will reboot, or needs its owner.
func (h *Host) findUpkeep() *reason.Concern {
	switch f := &h.Facts; {
	case f.System.RebootsBy != "":
		return &reason.Concern{Kind: reason.RebootsUnasked}
	case f.System.NeedsReboot != "":
		return &reason.Concern{Kind: reason.NeedsReboot}
	case f.Renewal != nil && (f.Renewal.UnknownCA || f.Renewal.Failed != ""):
		return &reason.Concern{Kind: reason.RenewalFails}
	case f.Settings != nil && len(f.Settings.Problems) > 0:
		return &reason.Concern{Kind: reason.UnusableSettings}
	}
	return nil
}

// findDiskConcern returns what a host's fsyncs do not show about its disk, or nil.
func (h *Host) findDiskConcern() *reason.Concern {
	switch f := &h.Facts; {
	case f.Symptoms != nil && len(f.Symptoms.Stalls) > 0:
		return &reason.Concern{Kind: reason.DiskStalled}
	case f.DiskProblem != "":
		return &reason.Concern{Kind: reason.DiskProblem}
	case f.SnapshotRoom != nil && *f.SnapshotRoom <= 0:
		return &reason.Concern{Kind: reason.DiskNearlyFull}
	}
	return nil
}
