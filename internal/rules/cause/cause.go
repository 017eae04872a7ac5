// Package cause goes from evidence about etcd's voters to the causes of their trouble. All commands use it, so they say the same.
// Package catalog has the words and the remedy of each cause. Neither does I/O.
//
// An owner buys a disk or a cable on its word. So Find names a cause only on evidence of that cause itself. A slow answer alone
// gives the cause Unknown, with the host on which to look.
package cause

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/catalog"
	"suffrage/internal/rules/incident"
)

// Cause is why a voter is in trouble. The values appear in JSON, and never change.
type Cause string

// The causes.
const (
	Restarts   Cause = "restarts"
	Down       Cause = "down"
	Memory     Cause = "memory"
	Hangs      Cause = "hangs"
	CutOff     Cause = "cut-off"
	Processor  Cause = "processor"
	DiskStalls Cause = "disk-stalls"
	LossyLink  Cause = "lossy-link"
	SlowDisk   Cause = "slow-disk"
	SlowLink   Cause = "slow-link"
	NoQuorum   Cause = "no-quorum"
	DiskFull   Cause = "disk-full"
	Unknown    Cause = "unknown"

	DiskFails      Cause = "disk-fails"
	BadCertificate Cause = "certificate"
	LargeDatabase  Cause = "large-database"
	Clients        Cause = "clients"
	NotReady       Cause = "not-ready"
	HostDown       Cause = "host-down"
	NeverStarted   Cause = "never-started"
)

// Finding is one cause of trouble on one host.
type Finding struct {
	// Host is the voter. It is empty if the evidence points to no single one.
	Host string `json:"host"`
	// Cause is "slow-disk", "disk-stalls", "slow-link", "lossy-link", "cut-off", "processor", "memory", "hangs", "restarts", "down",
	// "no-quorum", "disk-full", "disk-fails", "certificate", "large-database", "clients", "not-ready", "host-down", "never-started" or
	// "unknown". K3s's log can also show "database-full", "damaged-data" and "not-a-member". Later versions may add causes.
	Cause Cause `json:"cause"`
	// Summary is one sentence with the host and the cause.
	Summary string `json:"summary"`
	// Evidence has the figures, in whole sentences.
	Evidence string `json:"evidence"`
	// Remedy is what to do, in whole sentences. It may be empty if the cause is unknown.
	Remedy string `json:"remedy,omitempty"`
	// LookAt lists the hosts on which a measurement would tell more.
	LookAt []string `json:"look_at,omitempty"`

	// Next is Remedy with its commands as values.
	Next advice.Text `json:"-"`
	// Tells is the kind of incident whose newest one lasts, and is this finding.
	Tells incident.Kind `json:"-"`

	// delay orders the findings of one rank. It is what the slower requests take.
	delay Millis
}

func (c Cause) row() catalog.Row { return catalog.Find(string(c)) }

// IsHardware reports whether the cause makes a voter slow, and a better host would not have it.
func (c Cause) IsHardware() bool {
	return slices.Contains([]Cause{Memory, Processor, DiskStalls, LossyLink, SlowDisk, SlowLink}, c)
}

// IsOutage reports whether the cause takes a voter out of the quorum.
func (c Cause) IsOutage() bool {
	return c == Restarts || c == Hangs || c == CutOff || c == Down || c == NeverStarted
}

// Summary is one sentence with the host and the cause.
func (c Cause) Summary(host string) string { return fmt.Sprintf(c.row().Summary, host) }

// Find returns what is wrong, the most important finding first. It returns nothing for a healthy cluster.
func Find(e Evidence) []Finding {
	e.Voters = e.withoutFalsePauses()

	found := e.judgeLinks()
	for _, v := range e.Voters {
		found = append(found, listFindings(
			e.judgeReadiness(v), e.judgeProcess(v), e.judgeContact(v), e.judgeLoad(v), e.judgeDisk(v), e.judgeSQLiteDisk(v))...)
	}

	// Clients are the cause only if nothing else is.
	var clients []Finding
	for _, v := range e.Voters {
		clients = append(clients, listFindings(e.judgeClients(v, found))...)
	}
	found = append(found, clients...)

	// An expired certificate explains no slow answer, but a K3s that has exited does.
	var files []Finding
	for _, f := range e.judgeServer() {
		if f.Cause.IsOutage() {
			found = append(found, f)
		} else {
			files = append(files, f)
		}
	}
	found = slices.Concat(files, found, e.findUnexplained(found))
	found = append(found, listFindings(e.judgeLastError(found))...)
	found = e.gateRepairs(found)

	slices.SortStableFunc(found, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Cause.row().Rank, b.Cause.row().Rank), cmp.Compare(b.delay, a.delay))
	})
	return found
}

// listFindings leaves out those that are nil.
func listFindings(all ...*Finding) (found []Finding) {
	for _, f := range all {
		if f != nil {
			found = append(found, *f)
		}
	}
	return found
}

// newFinding returns a finding with the usual summary and remedy of its cause. The evidence is whole sentences, or empty ones.
func newFinding(host string, c Cause, delay Millis, evidence ...string) *Finding {
	f := &Finding{Host: host, Cause: c, Summary: c.Summary(host), Evidence: joinSentences(evidence...), delay: delay}
	return f.withRemedy(usualRemedy(host, c))
}

// newOwnFinding returns a finding that has a summary of its own, and no remedy yet.
func newOwnFinding(host string, c Cause, summary string, delay Millis, evidence ...string) *Finding {
	return &Finding{Host: host, Cause: c, Summary: summary, Evidence: joinSentences(evidence...), delay: delay}
}

func newUnknown(host, summary string, delay Millis, evidence ...string) *Finding {
	return newOwnFinding(host, Unknown, summary, delay, evidence...)
}

func usualRemedy(host string, c Cause) advice.Text { return c.row().Advise(host) }

func (f *Finding) withRemedy(next advice.Text) *Finding {
	f.Next, f.Remedy = next, next.Plain()
	return f
}

func (f *Finding) withLookAt(hosts ...string) *Finding {
	f.LookAt = hosts
	return f
}

func (f *Finding) telling(k incident.Kind) *Finding {
	f.Tells = k
	return f
}
