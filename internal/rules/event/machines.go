package event

import (
	"slices"

	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// addSharedMachines asks the owner of an active fleet which guests share a machine, before a swap has to wait for the answer.
// A fleet that was active before an upgrade has seen no preview. The problem has the ID of the refusal's, so it is told once.
func (f *Findings) addSharedMachines(in membership.Inputs) {
	id := ID{OwnerNeeded, string(membership.SharedMachine)}
	if in.Policy.Mode != membership.Active || f.Shows(id) {
		return
	}

	question := diagnosis.AskAboutMachines(in)
	isSilent := func(h membership.Host) bool { return !h.Reachable }
	switch {
	case question != nil && !hasMixedVoters(in.View):
		_, next := membership.AskAboutMachines(question.Hosts)
		addProblem(f, id.Kind, id.Key, "say which hosts share a machine", question.Text(), next)
	case question != nil, slices.ContainsFunc(in.View.Hosts, isSilent):
		f.undecided = append(f.undecided, id)
	}
}

// hasMixedVoters reports whether the voters run several versions of Suffrage. An older one would take the problem for solved,
// and cannot use the answer.
func hasMixedVoters(v membership.View) bool {
	versions := map[string]bool{}
	for _, h := range v.Hosts {
		if h.Reachable && v.VoterOn(h.Name) != nil {
			versions[h.Software] = true
		}
	}
	return len(versions) > 1
}
