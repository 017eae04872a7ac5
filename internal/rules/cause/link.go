package cause

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
)

const (
	// slowTrip is the median round trip from which a link counts as slow. etcd's guidance only
	// prevents elections: with K3s it allows 500 ms, and every write would take that long.
	slowTrip Millis = 20
	// lateAck is well above the 40 ms for which Linux holds an acknowledgement back if the process does not answer.
	lateAck Millis = 80
	// A link is lossy from both minLost packets and lossyShare of all.
	minLost    = 3
	lossyShare = 0.004
	// lateShare of the time, spent waiting for late packets, makes a link slow.
	lateShare = 0.05
	// suspect is a severity. Only a link below it shows that both of its hosts have a good network.
	suspect = 0.3
)

// linkFault is one way in which a link can be bad.
type linkFault struct {
	cause Cause
	// severity is 1 or more for a bad link.
	severity func(Link) float64
	describe func(Link) string
}

// linkFaults lists first the faults that also cause the later ones.
func (e Evidence) linkFaults() []linkFault {
	return []linkFault{
		{CutOff, func(l Link) float64 {
			if l.losesLargePackets() {
				return 1
			}
			return 0
		}, func(l Link) string {
			return fmt.Sprintf("Small packets pass between %s and %s, but large packets do not.", l.From, l.To)
		}},
		{LossyLink, e.rateLoss, e.describeLoss},
		{SlowLink, func(l Link) float64 { return float64(l.RoundTrips.median()) / float64(cmp.Or(e.LinkLimit, slowTrip)) }, func(l Link) string {
			return fmt.Sprintf("A round trip from %s to %s takes %s.", l.From, l.To, l.RoundTrips.median())
		}},
		{SlowLink, func(l Link) float64 {
			return max(e.shareOf(l.Delays.sumFrom(lateAck))/lateShare, float64(l.Delays.longest())/float64(hungRead))
		}, func(l Link) string {
			return fmt.Sprintf("Packets between %s and %s were late or lost for %s of the time, and took up to %s longer.",
				l.From, l.To, formatShare(e.shareOf(l.Delays.sumFrom(lateAck))), l.Delays.longest())
		}},
	}
}

// rateLoss takes single losses and outages as one fault, because chance decides which of them a bad cable shows to each peer.
func (e Evidence) rateLoss(l Link) float64 {
	return max(float64(l.Lost)/max(minLost, lossyShare*float64(l.Sent)), float64(e.outageOf(l))/float64(hungRead))
}

func (e Evidence) describeLoss(l Link) string {
	if outage := e.outageOf(l); outage >= hungRead {
		return fmt.Sprintf("For at least %s, %s got no answer even from the kernel of %s. A paused virtual machine looks the same.",
			outage, l.From, l.To)
	}
	return fmt.Sprintf("%d of %d packets from %s to %s had to be sent again.", l.Lost, l.Sent, l.From, l.To)
}

// losesLargePackets needs small packets that arrive reliably. Otherwise the size is not the reason.
func (l Link) losesLargePackets() bool {
	return l.LargeLost > 0 && (l.LargeLost >= minLost || l.LargeLost == l.LargeSent) && 20*l.Lost < l.Sent
}

// isBehindHeavyLoss reports whether a voter is seen only through a link that loses so much that answers stay away for seconds.
func (e Evidence) isBehindHeavyLoss(v Voter) bool {
	return v.Load == nil && slices.ContainsFunc(e.linksOf(v.Name), func(l Link) bool { return l.Lost >= minLost && 50*l.Lost >= l.Sent })
}

// withoutFalsePauses returns the voters without the pauses that lost packets explain: an answer can be lost after its acknowledgement.
func (e Evidence) withoutFalsePauses() []Voter {
	voters := slices.Clone(e.Voters)
	for i, v := range voters {
		if e.isBehindHeavyLoss(v) && v.Pauses.longest() < 5*hangTime {
			voters[i].Pauses = nil
		}
	}
	return voters
}

// outageOf returns for how long a link carried nothing. A host that has rebooted, or is still away, says nothing about its link.
func (e Evidence) outageOf(l Link) Millis {
	if v := e.voter(l.To); !v.Silent && v.Restarts == 0 {
		return v.Unreachable
	}
	return 0
}

func (l Link) touches(host string) bool { return l.From == host || l.To == host }

// IsMeasured reports whether anything came back over the link.
func (l Link) IsMeasured() bool { return l.Sent > 0 || len(l.RoundTrips) > 0 }

func (e Evidence) linksOf(host string) []Link {
	return slices.DeleteFunc(slices.Clone(e.Links), func(l Link) bool { return !l.touches(host) })
}

// hasBadLink reports whether a link can explain a voter's slow answers.
func (e Evidence) hasBadLink(v Voter) bool {
	return slices.ContainsFunc(e.linksOf(v.Name), func(l Link) bool {
		return slices.ContainsFunc(e.linkFaults(), func(f linkFault) bool { return f.severity(l) >= 1 })
	})
}

// judgeLinks returns at most one finding for each host, from its worst link.
func (e Evidence) judgeLinks() (found []Finding) {
	links := slices.DeleteFunc(slices.Clone(e.Links), func(l Link) bool { return l.From == "" || !l.IsMeasured() })
	var explained []string
	for _, fault := range e.linkFaults() {
		slices.SortStableFunc(links, func(a, b Link) int { return cmp.Compare(fault.severity(b), fault.severity(a)) })
		for _, l := range links {
			if fault.severity(l) < 1 || slices.ContainsFunc(explained, l.touches) {
				continue
			}
			f := fault.blame(l, links)
			found, explained = append(found, *f), append(explained, cmp.Or(f.Host, l.To))
		}
	}
	return found
}

// blame decides which end of a bad link is at fault. The links to third hosts tell.
func (fault linkFault) blame(bad Link, links []Link) *Finding {
	from, to := fault.suspicionOf(bad.From, bad, links), fault.suspicionOf(bad.To, bad, links)
	host, other := bad.To, bad.From
	if from > to {
		host, other = other, host
	}
	isOpen := from == to || max(from, to) == doubtful
	if isOpen {
		host = bad.From + " or " + bad.To
	}
	f := newFinding(host, fault.cause, bad.RoundTrips.median(), "%s", fault.describe(bad))
	if fault.cause == CutOff {
		f.Next = advice.Textf("Give %s, its peers and any VPN between them an MTU that the path can carry.", host)
	}
	switch {
	case isOpen:
		f.Host = ""
		f.Evidence += " The fault may be at either end, or between them."
		if to == untested {
			f.LookAt = []string{bad.To}
		}
	case min(from, to) == untested:
		f.Evidence += fmt.Sprintf(" All links of %s are affected, so the fault is at its end, or in the whole network.", host)
		f.Next, f.LookAt = advice.Textf("%s But first make sure that the other links of %s are good.", f.Next, other), []string{other}
	}
	return f
}

// What a host's other links say about it.
const (
	cleared = iota
	untested
	doubtful
	suspected
)

func (fault linkFault) suspicionOf(host string, bad Link, links []Link) int {
	// A link just under the limit clears nobody, unless the bad one is much worse.
	good := min(max(suspect, fault.severity(bad)/8), 1)
	suspicion := untested
	for _, l := range links {
		if !l.touches(host) || l.touches(bad.From) && l.touches(bad.To) {
			continue
		}
		if fault.severity(l) < good {
			return cleared
		}
		if fault.severity(l) < 1 {
			suspicion = doubtful
		} else if suspicion == untested {
			suspicion = suspected
		}
	}
	return suspicion
}
