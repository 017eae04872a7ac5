package membership

import (
	"fmt"
	"slices"
	"strings"
)

// Unarmed lists the voters and eligible hosts that mode active could not change, because their
// agents carry out no orders. The answer does not depend on the current mode: the owner wants it
// before switching to active.
func Unarmed(in Inputs) []Refusal {
	in.Policy.Mode = Active
	a := assess(in)
	var out []Refusal
	for _, name := range a.names {
		h := a.hosts[name]
		if !a.isVoter(name) && !h.Mark.IsEligible() {
			continue
		}
		if r := a.checkControlsServer(name, "it carries out no orders"); r != nil {
			out = append(out, *r)
		} else if !h.Reachable {
			out = append(out, silentAgentRefusal(NotQualified, h))
		}
	}
	return out
}

// guardSaver refuses a change of members if no remaining voter could save the snapshot that
// every such change begins with.
func guardSaver(a *assessment, c change) []Refusal {
	stay := a.voters
	if c.leaves != nil {
		stay = without(stay, []string{c.leaves.Host})
	}
	maySave := func(v string) bool {
		h := a.hosts[v]
		return !h.Reachable || h.Facts.Server != nil || h.Facts.ServerError != "" // a silent agent may be able to
	}
	if !a.in.MayAct() || len(stay) == 0 || slices.ContainsFunc(stay, maySave) {
		return nil
	}
	return []Refusal{owner(SnapshotFailed, "",
		fmt.Sprintf("every change begins with a snapshot, but no agent of the remaining voters (%s) can save one", strings.Join(stay, ", ")),
		a.in.Policy.setUnitAdvice(stay[0]))}
}
