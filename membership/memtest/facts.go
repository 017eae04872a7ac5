package memtest

import (
	"time"

	"suffrage/fitness"
)

// isShortOfMemory reports whether the host lacks memory with the grade that it runs.
func (h *Host) isShortOfMemory() bool {
	return h.Pressed > 1 || h.Pressed > 0 && h.runs != fitness.EtcdOnly
}

// leavesAfter is how long an endpoint needs to move its clients off a voter whose removal is requested. The
// endpoint of h2 hangs, and never does.
const leavesAfter = 2 * time.Second

// endpointFacts returns where a host's endpoint sends clients: to its own voter, or else to the leader, but not
// to a voter that is being removed. Only hosts with an even number have an endpoint.
func (c *Cluster) endpointFacts(h *Host) *fitness.EndpointFacts {
	if (h.Name[len(h.Name)-1]-'0')%2 != 0 {
		return nil
	}
	e := &fitness.EndpointFacts{Reads: c.Leader, Clients: 1}
	for _, m := range c.Voters() {
		if m.Host == h.Name {
			e.Reads = m.ID
		}
	}
	for host, r := range c.Removals {
		if r.Member == e.Reads && h.Name != "h2" && c.Now.Sub(c.asked[host]) >= leavesAfter {
			e.Reads = ""
		}
	}
	if e.Reads != "" {
		e.On = []string{e.Reads}
	}
	return e
}

// reportedFacts returns what the host's agent reports.
func (h *Host) reportedFacts() fitness.Facts {
	f := h.allFacts()
	f.ShuttingDown, f.System.BootID = h.stopping, h.bootID
	f.K3sProblems = h.reportedProblems()
	if h.Ails == mute {
		f.Server, f.ServerError = nil, "no answer from systemd"
	}
	return f
}

// spoils are what may happen to a host that would keep it from being a candidate. The clock
// does not: it only warns.
var spoils = []string{"disk", "probe", "memory", "version", "etcd version", "certificate", "agent", "clock"}

// spoil gives a host one of the lasting defects in spoils.
func (c *Cluster) spoil(h *Host, what string) {
	c.Logf("%s: its %s is no longer good", h.Name, what)
	h.brokeAt = c.justAfterNow()
	h.Spoilt = what
	switch what {
	case "agent":
		h.Agent = false
	case "memory":
		h.Pressed, h.PressedAt = 2, c.Now
	}
}

// wasDisqualified reports whether the host could not be a candidate when a caller looked.
func (h *Host) wasDisqualified(by *Caller) bool {
	return h.Spoilt != "" && h.Spoilt != "clock" && !h.brokeAt.After(by.ViewAt)
}

// allFacts returns the facts about the host's hardware and server, whether or not its agent can read them.
func (h *Host) allFacts() fitness.Facts {
	grade := h.settings
	if h.Running && h.runs != h.settings {
		grade = ""
	}
	free, ends := int64(100<<30), int64(0)
	switch h.Spoilt {
	case "disk":
		free = 0
	case "certificate":
		ends = 1 // long ago
	}
	return fitness.Facts{Link: fitness.Link{Class: fitness.Wired}, MemoryTotal: 8 << 30, DiskFree: free, Disk: "ext4", CertificateExpires: ends,
		Server: &fitness.ServerFacts{Role: h.Role, Fenced: h.Fenced && !h.unproven, Unproven: h.Fenced && h.unproven,
			Running: h.Running, Starts: h.starts, Datastore: h.Data != "", Member: h.Data, Term: h.Seen, Snapshots: h.Snapshots,
			Grade: grade, Stepped: h.stepped, CanStoreSwap: !h.older, LeavesGently: !h.older, StoredSwap: h.swap}}
}
