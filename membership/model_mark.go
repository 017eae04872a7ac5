package membership

import (
	"cmp"
	"strings"
	"time"
)

// Mark is what the owner said about a host. Each part tells who said it, when and why.
type Mark struct {
	// Eligible: true allows the host a vote, false forbids it. Without it the host gets no
	// vote, but a voter keeps its vote.
	Eligible *Say `json:"eligible,omitempty"`
	// Pinned: it never loses its vote automatically.
	Pinned *Say `json:"pinned,omitempty"`
	// Cleared: its earlier failures are forgiven.
	Cleared *Say `json:"cleared,omitempty"`
	// Witness: it votes, leads only if nobody else can, and may be slow.
	Witness *Say `json:"witness,omitempty"`
}

// Say is one statement of the owner.
type Say struct {
	Value  bool      `json:"value"`
	By     string    `json:"by"`
	At     time.Time `json:"at"`
	Reason string    `json:"reason,omitempty"`
}

// And combines the marks that two places have for one host. The more cautious one counts:
// pinned before not pinned, ineligible before eligible. Otherwise m counts before o.
func (m Mark) And(o Mark) Mark {
	if m.Eligible == nil || o.Eligible != nil && m.Eligible.Value && !o.Eligible.Value {
		m.Eligible = o.Eligible
	}
	if m.Pinned == nil || o.Pinned != nil && o.Pinned.Value && !m.Pinned.Value {
		m.Pinned = o.Pinned
	}
	m.Cleared, m.Witness = cmp.Or(m.Cleared, o.Cleared), cmp.Or(m.Witness, o.Witness)
	return m
}

// IsEligible reports whether the owner allows the host a vote.
func (m Mark) IsEligible() bool { return m.Eligible != nil && m.Eligible.Value }

// IsPinned reports whether the owner forbids taking its vote.
func (m Mark) IsPinned() bool { return m.Pinned != nil && m.Pinned.Value }

// IsWitness reports whether the host should vote but not lead.
func (m Mark) IsWitness() bool { return m.Witness != nil && m.Witness.Value }

// IsManaged reports whether the owner marked the host as eligible, ineligible or pinned.
func (m Mark) IsManaged() bool { return m.Eligible != nil || m.IsPinned() }

// String is the mark for people: "eligible", "pinned, witness".
func (m Mark) String() string {
	if m.IsWitness() {
		return m.Word() + ", witness"
	}
	return m.Word()
}

// Word is the mark in one word: pinned, eligible, ineligible or unmanaged.
func (m Mark) Word() string {
	switch {
	case m.IsPinned():
		return "pinned"
	case m.IsEligible():
		return "eligible"
	case m.Eligible != nil:
		return "ineligible"
	}
	return "unmanaged"
}

// A server of an older version lets a K3s agent mark itself eligible, and with a vote that gets K3s's token. So the owner
// has to hear of such a mark. Older versions reject a mark with a new field, so the
// server that stores it says so in By.

// selfMarkSuffix returns how the By of a mark ends if the marked host set it itself.
func selfMarkSuffix(host string) string { return " on " + host + " itself" }

// ByHostItself returns the By of a mark that a user sets from the marked host.
func ByHostItself(user, host string) string { return user + selfMarkSuffix(host) }

// MarkedItselfEligible reports whether the host is eligible by its own mark.
func (h Host) MarkedItselfEligible() bool {
	return h.Mark.IsEligible() && strings.HasSuffix(h.Mark.Eligible.By, selfMarkSuffix(h.Name))
}
