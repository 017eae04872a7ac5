package agent

import (
	"context"
	"math/rand/v2"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/probes"
)

// timeQuorumReads times reads through this host's member until the context ends. They come at random moments, so that they do
// not keep step with a trouble that repeats. It is no worker: a standby or an old etcd has no such reads, and that is no failure.
func (m *memberWatcher) timeQuorumReads(ctx context.Context, period time.Duration) {
	var log fitness.ReadLog
	for every := fitness.ReadEvery * period; poll.Sleep(ctx, every/2+rand.N(every)); {
		if m.leaderless.Load() && m.symptoms.Listens() { // etcd would log an error for each read
			m.store.updateFacts(func(f *fitness.Facts) { f.InQuorum = false })
			continue
		}
		readCtx, cancel := context.WithTimeout(ctx, runTimeout)
		read, err := probes.TimeQuorumRead(readCtx, m.client, m.url)
		cancel()

		var reads *fitness.QuorumReads
		if err == nil {
			reads = log.Add(read.Took, m.leads.Load())
		} else {
			log = fitness.ReadLog{}
		}
		m.store.updateFacts(func(f *fitness.Facts) { f.QuorumReads, f.InQuorum = reads, read.Succeeded })
	}
}
