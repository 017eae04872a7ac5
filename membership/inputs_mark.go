package membership

import "strings"

// A K3s agent may mark itself eligible, and with a vote it gets K3s's token. So the owner has to hear of such a
// mark. Older versions reject a mark with a new field, so the server that stores it says so in By.

// selfMarkSuffix returns how the By of a mark ends if the marked host set it itself.
func selfMarkSuffix(host string) string { return " on " + host + " itself" }

// ByHostItself returns the By of a mark that a user sets from the marked host.
func ByHostItself(user, host string) string { return user + selfMarkSuffix(host) }

// MarkedItselfEligible reports whether the host is eligible by its own mark.
func (h Host) MarkedItselfEligible() bool {
	return h.Mark.IsEligible() && strings.HasSuffix(h.Mark.Eligible.By, selfMarkSuffix(h.Name))
}
