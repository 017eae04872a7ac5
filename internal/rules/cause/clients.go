package cause

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/incident"
)

const (
	// slowRequest is the time from which etcd counts a request as slow, and warns of it.
	slowRequest Millis = 100
	// minSlowRequests in a period, and one in each minute, are no chance.
	minSlowRequests = 3
	// heavyTraffic is in bytes a second. A K3s of ordinary size stays below a tenth of it.
	heavyTraffic = 1 << 20
	// floodingWrites is in bytes a second. etcd keeps ten minutes of history for Kubernetes, so that fills most of its 2 GiB.
	floodingWrites = 2 << 20
	// manyKeys make each list of their kind slow, because etcd counts them for every page.
	manyKeys = 100_000
	// largeAnswer is in bytes.
	largeAnswer = 1 << 20
)

// Requests is what a voter's etcd has counted of its clients during the period.
type Requests struct {
	// Slow counts the requests that took longer than slowRequest. That includes their waits for a disk or for the leader.
	Slow int `json:"slow,omitempty"`
	// Sent and Received are in bytes.
	Sent     int64 `json:"sent,omitempty"`
	Received int64 `json:"received,omitempty"`
	// Keys is how many it has.
	Keys int64 `json:"keys,omitempty"`
	// Kinds sum up the warnings in its log, the most time first.
	Kinds []incident.SlowRequests `json:"kinds,omitempty"`
}

// AreOftenSlow reports whether so many requests were slow that their clients may be the cause.
func (r *Requests) AreOftenSlow(period Millis) bool {
	return r != nil && r.Slow >= max(minSlowRequests, int(period/60_000))
}

// judgeClients finds clients that ask too much. found has the other findings.
func (e Evidence) judgeClients(v Voter, found []Finding) *Finding {
	if !e.hasHeavyClients(v) || e.maySomethingElseDelay(v, found) {
		return nil
	}

	r, kind := v.Requests, v.Requests.slowestKind()
	sent, received := e.perSecond(r.Sent), e.perSecond(r.Received)
	f := newFinding(v.Name, Clients, 0,
		sentenceIf(r.Slow > 0, "%s took over %s.", text.Count(r.Slow, "request"), slowRequest),
		sentenceIf(sent >= heavyTraffic, "Clients read %s a second.", text.Size(sent)),
		sentenceIf(received >= heavyTraffic, "Clients write %s a second.", text.Size(received)),
		sentenceIf(r.Keys >= manyKeys, "etcd has %d keys.", r.Keys),
		describeKind(kind))

	if r.Slow == 0 {
		return f.withRemedy(advice.From("Find the client, and stop it or slow it down before it fills the database. " +
			"With Kubernetes, the API server's metric apiserver_request_total counts the writes of each kind."))
	}
	if kind == nil {
		return f.withRemedy(advice.Textf("%s On %s, etcd's warnings \"apply request took too long\" name the keys of slow requests.",
			usualRemedy(v.Name, Clients), v.Name))
	}
	return f.withRemedy(advice.From("Find the program that uses these objects, and stop it or slow it down. Delete those that nobody needs."))
}

// hasHeavyClients needs evidence of the requests' own weight. Their times alone say nothing about that.
func (e Evidence) hasHeavyClients(v Voter) bool {
	r := v.Requests
	if r == nil {
		return false
	}
	if e.perSecond(r.Received) >= floodingWrites {
		return true
	}

	hasHeavyTraffic := max(e.perSecond(r.Sent), e.perSecond(r.Received)) >= heavyTraffic
	kind := r.slowestKind()
	hasLargeAnswers := kind != nil && kind.Lists > 0 && kind.Bytes >= largeAnswer*int64(kind.Lists)
	areHeavy := hasHeavyTraffic || hasLargeAnswers || r.Keys >= manyKeys
	return areHeavy && r.AreOftenSlow(e.Period)
}

// maySomethingElseDelay reports whether the requests may have waited for a disk, a link or another voter.
func (e Evidence) maySomethingElseDelay(v Voter, found []Finding) bool {
	// Heavy clients use up the processors themselves.
	explainsWaits := func(f Finding) bool { return f.Cause != Processor && !e.isMinorDiskFinding(f) }
	if e.Elections > 0 || slices.ContainsFunc(found, explainsWaits) {
		return true
	}

	// Small reads wait for the leader and its disk too. If they are fast, a disk that cannot be seen is no reason.
	areSmallReadsFast := v.QuorumReads.count() >= minSamples && v.QuorumReads.percentile(90) < slowRequest
	hasUnseenDisk := slices.ContainsFunc(e.Voters, func(o Voter) bool { return o.Requests == nil })
	return hasUnseenDisk && !areSmallReadsFast
}

// isMinorDiskFinding reports whether a disk misses etcd's guidance only now and then, and by too little to make a request slow.
func (e Evidence) isMinorDiskFinding(f Finding) bool {
	if f.Cause != SlowDisk || f.delay >= slowRequest/2 {
		return false
	}
	return !slices.ContainsFunc(e.listWrites(e.voter(f.Host)), func(w writes) bool { return w.median >= w.limit })
}

// describeFlood tells the owner of a slow disk what it has to store.
func (e Evidence) describeFlood(v Voter) string {
	if v.Requests == nil || e.perSecond(v.Requests.Received) < floodingWrites {
		return ""
	}
	return fmt.Sprintf("It has to store %s a second, which is far more than usual.", text.Size(e.perSecond(v.Requests.Received)))
}

func (e Evidence) perSecond(bytes int64) int64 {
	if e.Period <= 0 {
		return 0
	}
	return int64(float64(bytes) / e.Period.Duration().Seconds())
}

// slowestKind returns nil unless one kind of object took most of the slow requests' time.
func (r *Requests) slowestKind() *incident.SlowRequests {
	if len(r.Kinds) == 0 {
		return nil
	}

	lead := r.Kinds[0].Total
	for _, other := range r.Kinds[1:] {
		lead -= other.Total
	}
	if lead <= 0 {
		return nil
	}
	return &r.Kinds[0]
}

func describeKind(kind *incident.SlowRequests) string {
	if kind == nil {
		return ""
	}

	switch {
	case 2*kind.Lists > kind.Count:
		return fmt.Sprintf("The slowest requests list %s, and get %s each.", kind.Prefix, text.Size(kind.Bytes/int64(kind.Lists)))
	case 2*kind.Reads < kind.Count:
		return fmt.Sprintf("The slowest requests write to %s.", kind.Prefix)
	}
	return fmt.Sprintf("The slowest requests are for %s.", kind.Prefix)
}
