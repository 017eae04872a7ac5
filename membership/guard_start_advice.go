package membership

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// These are distro.K3sOff, distro.K3sReset, distro.MarkerMissing and distro.DiskMissing. That package imports this one.
const (
	k3sOffCode        = "k3s-off"
	k3sResetCode      = "k3s-reset"
	markerMissingCode = "marker-missing"
	diskMissingCode   = "disk-missing"
)

// findStartStep returns the step that starts a host's K3s. It is nil unless the host's agent says that K3s is only off.
func (in Inputs) findStartStep(h *Host) advice.Text {
	if h == nil || !h.Reachable || !in.Policy.Distro().Embedded {
		return nil
	}
	reported := h.findK3sProblem(func(p fitness.K3sProblem) bool {
		return slices.Contains([]string{k3sOffCode, markerMissingCode, diskMissingCode}, p.Code)
	})
	if reported != nil {
		return advice.From(reported.Next)
	}

	// An agent reports such a problem only after a while, and an older one never.
	s := h.server()
	isStopped := s != nil && s.Datastore && !s.Running
	if !isStopped || s.Barred() || h.findK3sProblem(func(p fitness.K3sProblem) bool { return p.FailsStart }) != nil {
		return nil
	}
	return advice.From(advice.Sudo("systemctl start %s", in.Policy.etcdUnit()).On(h.Name))
}

// adviseStarts returns the steps that start K3s on those of the hosts where it is only off, and the other hosts.
func (in Inputs) adviseStarts(hosts []string) (steps advice.Text, others []string) {
	if reset := in.View.findPendingReset(); reset != nil { // the others would run the old cluster
		return advice.From(reset.Next), nil
	}

	condition := "" // each start has it, because views give each a line of its own
	if in.View.QuorumState() != QuorumServing {
		condition = unlessReset
	}

	if late := only(hosts, in.View.waitsForDisk); len(late) > 0 && condition != "" { // those start without a command
		steps = advice.Textf("wait for the missing disk on %s, or mount it; K3s then starts by itself", text.JoinNames(late))
		hosts = lists.Without(hosts, late)
	}

	for _, name := range hosts {
		switch step := in.findStartStep(in.View.host(name)); {
		case step == nil:
			others = append(others, name)
		case steps == nil:
			steps = advice.Textf("%s%s", condition, step)
		default:
			steps = advice.Textf("%s; %s%s", steps, condition, step)
		}
	}
	return steps, others
}

// waitsForDisk reports whether a host's K3s starts as soon as its disk is mounted.
func (v View) waitsForDisk(host string) bool {
	h := v.host(host)
	return h != nil && h.Reachable && h.findK3sProblem(func(p fitness.K3sProblem) bool { return p.Code == diskMissingCode }) != nil
}

// unlessReset precedes a start while no member list shows that the server is still a member.
const unlessReset = "unless you have reset or restored the cluster, "

// findPendingReset returns the problem of a server that K3s has reset, and that has not started since. It is nil if there
// is none.
func (v View) findPendingReset() *fitness.K3sProblem {
	for _, h := range v.Hosts {
		if p := h.findK3sProblem(func(p fitness.K3sProblem) bool { return p.Code == k3sResetCode }); p != nil && h.Reachable {
			return p
		}
	}
	return nil
}

// adviseServerStarts is adviseStarts for a fleet in which nobody can say who votes.
func (in Inputs) adviseServerStarts() advice.Text {
	steps, _ := in.adviseStarts(in.View.hostsThat(func(h Host) bool { return h.server() == nil || !h.server().Barred() }))
	return steps
}

// isK3sServer reports whether a start of the host's K3s would run a datastore.
func (h *Host) isK3sServer() bool { return h.server() != nil && h.server().Datastore }
