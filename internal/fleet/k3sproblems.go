package fleet

import (
	"slices"

	"suffrage/internal/rules/distro"
	"suffrage/membership"
)

// Crashing is the state of a host whose K3s keeps crashing.
const Crashing = "crashing"

// KeepsCrashing reports whether a host's K3s does, as a server or as an agent.
func (l State) KeepsCrashing(host string) bool { return l.hasK3sProblem(host, distro.K3sCrashing) }

// NoK3s is the state of a host whose K3s was uninstalled.
const NoK3s = "no-k3s"

// LacksK3s reports whether a host's K3s was uninstalled.
func (l State) LacksK3s(host string) bool { return l.hasK3sProblem(host, distro.K3sMissing) }

func (l State) hasK3sProblem(host, code string) bool {
	return slices.ContainsFunc(l.Decision.K3sProblems, func(p membership.HostProblem) bool {
		return p.Host == host && p.Code == code
	})
}

// hasBrokenK3s reports whether K3s does not work on some host, or would not start there.
func (l State) hasBrokenK3s() bool {
	return slices.ContainsFunc(l.Decision.K3sProblems, func(p membership.HostProblem) bool { return p.Degrades })
}

// protectOtherCluster drops the advice to move a datastore aside, or to start one, while the owner has to choose between two clusters.
func (l *State) protectOtherCluster() {
	if l.OtherCluster != nil { // the controller's round shares the list
		l.Decision.K3sProblems = slices.DeleteFunc(slices.Clone(l.Decision.K3sProblems), func(p membership.HostProblem) bool {
			return p.DiscardsData() || p.Code == distro.K3sOff
		})
	}
}
