package diagnosis

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
)

// unusualTrip is how many times its usual length a round trip takes before a host blames its own link.
const unusualTrip = 2

// Own is what one agent knows without a controller.
type Own struct {
	Host     membership.Host
	Readings []fitness.Reading
	Policy   membership.Policy
	Now      time.Time
	// RunsEtcd: etcd runs there, or did lately. HasExited: it has just ended by itself.
	RunsEtcd, HasExited bool
}

// FindOwn returns the causes that a host can see in itself. It leaves out restarts and a missing leader, because their causes need
// more than the agent's report.
func FindOwn(o Own) (found []cause.Finding) {
	// A full disk matters without an etcd too, because it may be why there is none.
	if f := o.Host.Facts; f.Disk != "" {
		disk := &cause.Folder{Device: f.Disk, Free: f.DiskFree}
		found = cause.Find(cause.Evidence{Server: &cause.Server{Name: o.Host.Name, Data: disk}})
	}
	if !o.RunsEtcd {
		return found
	}

	isToldElsewhere := []cause.Cause{cause.Down, cause.Restarts, cause.Unknown}
	for _, f := range About(cause.Find(o.gatherEvidence()), o.Host.Name) {
		if !slices.Contains(isToldElsewhere, f.Cause) {
			found = append(found, f)
		}
	}
	return found
}

func (o Own) gatherEvidence() cause.Evidence {
	name, symptoms := o.Host.Name, o.Host.Facts.Symptoms
	hangs := symptoms != nil && symptoms.Hung > 0
	member := membership.Member{Name: name, Host: name, Responding: !hangs, Leader: name}
	in := membership.Inputs{Now: o.Now, Policy: o.Policy, Readings: o.Readings,
		View: membership.View{Members: []membership.Member{member}, Hosts: []membership.Host{o.Host}}}

	e := gatherEvidence(in)
	for i, v := range listVoters(in) {
		if o.HasExited {
			e.Voters[i].Restarts = 1
		}
		e.Links = v.ownLinks()
	}
	return e
}

// ownLinks returns the links to all peers. One host cannot tell whether it is far from the others, or all are far apart. So a round
// trip counts only if it is much longer than usual.
func (v voter) ownLinks() (links []cause.Link) {
	for _, r := range v.readings {
		if r.Signal != fitness.RTT {
			continue
		}

		l := v.linkTo(voter{member: membership.Member{Name: r.Peer, Host: r.Peer}, host: membership.Host{Name: r.Peer}})
		if r.Record == nil || r.P50 < unusualTrip*r.Record.Typical {
			l.MedianTrip = 0
		}
		links = append(links, l)
	}
	return links
}

// ProbeHangTime returns for how long a write of the agent's disk probes has hung, or 0.
func ProbeHangTime(f fitness.Facts) time.Duration {
	v := voter{host: membership.Host{Reachable: true, Facts: f}}
	took := max(v.failingTime(string(fitness.WALFsync)), v.failingTime(string(fitness.BackendCommit)))
	if took < probeHang {
		return 0
	}
	return took
}
