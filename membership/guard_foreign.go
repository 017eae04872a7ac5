package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/internal/base/advice"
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

// ForeignLease is a Kubernetes Lease named fleet-regrade that another program holds, or has in
// another namespace.
type ForeignLease struct {
	Namespace string `json:"namespace"`
	// Elsewhere: Suffrage's own Lease is in another namespace, so that program does not see it.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Holder is its holderIdentity; absent if it is free.
	Holder string `json:"holder,omitempty"`
	// Until is when it expires, by the holder's clock; absent if it has no duration.
	Until time.Time `json:"until,omitzero"`
}

// isHeld reports whether the Lease has a holder and has not expired. It compares two hosts' clocks, which is
// safe here. Before Suffrage takes an expired Lease, it also has to see it unchanged for the whole duration.
func (l ForeignLease) isHeld(now time.Time) bool {
	return l.Holder != "" && (l.Until.IsZero() || now.Before(l.Until))
}

func (l ForeignLease) name() string { return l.Namespace + "/fleet-regrade" }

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
			until = "until " + formatTime(l.Until)
		}
		out = append(out, hold(LeaseHeld, "", fmt.Sprintf("another program, %q, holds the Lease %s %s", l.Holder, l.name(), until),
			advice.Textf("let that program finish; if it is gone, release the Lease: %s",
				advice.Run("kubectl -n %s patch lease fleet-regrade -p %s", l.Namespace, `{"spec":{"holderIdentity":null}}`))))
	}
	return out
}

// leaseWarnings warns of another program's Lease that is in another namespace, or that expired without being
// released.
func (in Inputs) leaseWarnings() []string {
	var out []string
	for _, l := range in.View.Leases {
		switch {
		case l.Elsewhere:
			out = append(out, fmt.Sprintf(
				"another program uses the Lease %s, so it does not wait for Suffrage: give it Suffrage's namespace (docs/4-operate/kubernetes.md#share-the-lease)",
				l.name()))
		case !l.isHeld(in.Now):
			out = append(out, fmt.Sprintf(
				"%q did not release the Lease %s, which expired at %s: Suffrage can take it once it has seen no renewal for the Lease's duration",
				l.Holder, l.name(), formatTime(l.Until)))
		}
	}
	return out
}
