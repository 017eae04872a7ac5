package membership

import (
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// guardForeign refuses if another controller adds and removes members too. Each would undo the
// other's changes.
func guardForeign(in Inputs) []Refusal {
	return each(in.View.Foreign, func(f Foreign) Refusal {
		return owner(ForeignController, f.Host, fmt.Sprintf("%s also adds and removes etcd members: Node %s has %s", f.Who, f.Host, f.Sign),
			advice.Textf("take %s out of %s, and remove that sign from its Node: %s; until then Suffrage moves no vote (docs/reference/refusals.md#foreign-controller)",
				f.Host, f.Who, advice.Run("kubectl edit node %s", f.Host)))
	})
}

// LeaseTaken reports whether another program holds Suffrage's own Lease.
func (in Inputs) LeaseTaken() bool {
	return slices.ContainsFunc(in.View.Leases, func(l ForeignLease) bool { return !l.Elsewhere && l.isHeld(in.Now) })
}

// guardLeases requires that no other program holds a Lease of that name, in any namespace.
func guardLeases(in Inputs) []Refusal {
	var out []Refusal
	for _, l := range in.View.Leases {
		if !l.isHeld(in.Now) {
			continue
		}
		until := "until it releases it"
		if !l.Until.IsZero() {
			until = "until " + text.ShortUTC(l.Until)
		}
		out = append(out, hold(LeaseHeld, "", fmt.Sprintf("another program, %q, holds the Lease %s %s", l.Holder, l.name(), until),
			advice.Textf("let that program finish; if it is gone, release the Lease: %s",
				advice.Run("kubectl -n %s patch lease fleet-regrade -p %s", l.Namespace, `{"spec":{"holderIdentity":null}}`))))
	}
	return out
}
