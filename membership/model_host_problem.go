package membership

import "suffrage/internal/base/advice"

// HostProblem is something that the owner has to repair in a host's K3s. It moves no vote, and delays nothing.
type HostProblem struct {
	Host string `json:"host"`
	// Code is "node-missing", "member-missing", "carried-differs", "settings-differ", "settings-pending", "voter-returned", or
	// a code from the report of the host's agent.
	Code string `json:"code"`
	// Degrades: K3s does not work there, or its next start would fail. The fleet is then not healthy.
	Degrades bool `json:"degrades,omitempty"`
	// Text says what is wrong, and names the host. Next is what to do.
	Text string `json:"text"`
	Next string `json:"next"`
	// Advice is Next in parts, with each command as a value; absent if the host's agent has written Next.
	Advice advice.Text `json:"advice,omitempty"`
}

// The codes of the problems that no agent can see by itself.
const (
	nodeMissing     = "node-missing"
	memberMissing   = "member-missing"
	carriedDiffers  = "carried-differs"
	settingsDiffer  = "settings-differ"
	settingsPending = "settings-pending"
	// VoterReturned: a K3s server has joined by itself, and is one voter too many.
	VoterReturned = "voter-returned"
)

// NextStep returns what the owner should do.
func (p HostProblem) NextStep() advice.Text { return p.Advice.Or(p.Next) }

// DiscardsData reports whether the next step moves a datastore aside.
func (p HostProblem) DiscardsData() bool { return p.Code == memberMissing }
