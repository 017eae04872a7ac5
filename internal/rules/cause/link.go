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
	// A link is lossy from both MinLost packets and lossyShare of all.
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
		{CutOff, rateLargePackets, describeLargePackets},
		{LossyLink, e.rateLoss, e.describeLoss},
		{SlowLink, e.rateRoundTrip, describeRoundTrip},
		{SlowLink, e.rateDelays, e.describeDelays},
	}
}

func rateLargePackets(l Link) float64 {
	if l.losesLargePackets() {
		return 1
	}
	return 0
}

func describeLargePackets(l Link) string {
	return fmt.Sprintf("Small packets pass between %s and %s, but large packets do not.", l.From, l.To)
}

func (e Evidence) rateRoundTrip(l Link) float64 {
	return float64(l.roundTrip()) / float64(cmp.Or(e.LinkLimit, slowTrip))
}

func describeRoundTrip(l Link) string {
	return fmt.Sprintf("A round trip from %s to %s takes %s.", l.From, l.To, l.roundTrip())
}

func (e Evidence) rateDelays(l Link) float64 {
	return max(e.shareOf(l.Delays.sumFrom(lateAck))/lateShare, float64(l.Delays.longest())/float64(hungRead))
}

func (e Evidence) describeDelays(l Link) string {
	return fmt.Sprintf("Packets between %s and %s were late or lost for %s of the time, and took up to %s longer.",
		l.From, l.To, formatShare(e.shareOf(l.Delays.sumFrom(lateAck))), l.Delays.longest())
}

// rateLoss takes single losses and outages as one fault, because chance decides which of them a bad cable shows to each peer.
func (e Evidence) rateLoss(l Link) float64 {
	return max(float64(l.Lost)/max(MinLost, lossyShare*float64(l.Sent)), float64(e.outageOf(l))/float64(hungRead))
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
	smallArrive := 20*l.Lost < l.Sent
	if l.HandshakesHang {
		return l.Lost == 0 || smallArrive // small packets have opened each connection
	}

	allLost := l.LargeLost > 0 && l.LargeLost == l.LargeSent
	return smallArrive && (allLost || l.LargeLost >= MinLost)
}

// isBehindHeavyLoss reports whether a voter is seen only through a link that loses so much that answers stay away for seconds.
func (e Evidence) isBehindHeavyLoss(v Voter) bool {
	return v.Load == nil && slices.ContainsFunc(e.linksOf(v.Name), func(l Link) bool { return l.Lost >= MinLost && 50*l.Lost >= l.Sent })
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
func (l Link) IsMeasured() bool { return l.Sent > 0 || len(l.RoundTrips) > 0 || l.HandshakesHang }

func (l Link) roundTrip() Millis { return max(l.RoundTrips.median(), l.MedianTrip) }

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
			found = append(found, *f)
			explained = append(explained, cmp.Or(f.Host, l.To))
		}
	}
	return found
}

// blame decides which end of a bad link is at fault. The links to third hosts tell.
func (fault linkFault) blame(bad Link, links []Link) *Finding {
	from, to := fault.suspicionOf(bad.From, bad, links), fault.suspicionOf(bad.To, bad, links)
	if from == to || max(from, to) == doubtful {
		return fault.blameEitherEnd(bad, to == untested)
	}

	host, other := bad.To, bad.From
	if from > to {
		host, other = other, host
	}
	if min(from, to) != untested {
		return newFinding(host, fault.cause, bad.roundTrip(), fault.describe(bad)).withRemedy(fault.remedy(host))
	}

	// Nothing shows that any link is good.
	return newFinding(host, fault.cause, bad.roundTrip(), fault.describe(bad),
		fmt.Sprintf("All links of %s are affected, so the fault is at its end, or in the whole network.", host)).
		withRemedy(advice.Textf("%s But first make sure that the other links of %s are good.", fault.remedy(host), other)).
		withLookAt(other)
}

// blameEitherEnd returns a finding without a host.
func (fault linkFault) blameEitherEnd(bad Link, isFarEndUntested bool) *Finding {
	either := bad.From + " or " + bad.To
	f := &Finding{Cause: fault.cause, Summary: fault.cause.Summary(either), delay: bad.roundTrip(),
		Evidence: joinSentences(fault.describe(bad), "The fault may be at either end, or between them.")}
	if isFarEndUntested {
		f.LookAt = []string{bad.To}
	}
	return f.withRemedy(fault.remedy(either))
}

func (fault linkFault) remedy(host string) advice.Text {
	if fault.cause == CutOff {
		return advice.Textf("Give %s, its peers and any VPN between them an MTU that the path can carry.", host)
	}
	return usualRemedy(host, fault.cause)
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
		isSamePair := l.touches(bad.From) && l.touches(bad.To)
		if !l.touches(host) || isSamePair {
			continue
		}

		switch severity := fault.severity(l); {
		case severity < good:
			return cleared
		case severity < 1:
			suspicion = doubtful
		case suspicion == untested:
			suspicion = suspected
		}
	}
	return suspicion
}
