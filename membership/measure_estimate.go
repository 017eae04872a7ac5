package membership

import "suffrage/fitness"

// fastestCreditedFsync is in seconds. No timing proves that an fsync is honest, so all faster ones count as equal.
const fastestCreditedFsync = 0.001

func (a *assessment) expectedFsync(host string) fitness.Figure { return a.estimateTime(host, "").time }
func (a *assessment) expectedTrip(x, y string) fitness.Figure  { return a.estimateTime(x, y).time }

// estimate is how long a round trip or an fsync will take, and how many recorded windows say so.
type estimate struct {
	time    fitness.Figure
	windows int
}

// estimateTime predicts the round trip between a host and a peer, or the host's fsync if the peer is "".
func (a *assessment) estimateTime(host, peer string) estimate {
	if e, known := a.estimates[[2]string{host, peer}]; known {
		return e
	}
	r := a.reading(host, fitness.WALFsync)
	if peer != "" {
		if r = a.pairReading(host, peer); recordOf(r).Windows == 0 { // the peer remembers a host that is away
			r = a.pairReading(peer, host)
		}
	}
	e := estimate{expectedTime(r), recordOf(r).Windows}
	ofStandby := !a.isVoter(host) || peer != "" && !a.isVoter(peer)
	switch {
	case peer == "" && e.windows == 0 && !a.hosts[host].Reachable: // its disk gets the benefit of the doubt
		e.time = 0
	case isOverFor(r, 0) && r.P50 < fitness.Inf && ofStandby: // a standby's new trouble counts at once
		e.time = max(e.time, r.P50)
	}
	if peer == "" && ofStandby {
		e.time = max(e.time, a.fsyncWithVote(host))
	}
	a.estimates[[2]string{host, peer}] = e
	return e
}

// localTrip is the longest mean round trip of a wired local network, in seconds, also on busy hosts.
const localTrip = 0.005
