package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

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
			until = "until " + text.ShortUTC(l.Until)
		}
		out = append(out, hold(LeaseHeld, "", fmt.Sprintf("another program, %q, holds the Lease %s %s", l.Holder, l.name(), until),
			advice.Textf("let that program finish; if it is gone, release the Lease: %s",
				advice.Run("kubectl -n %s patch lease fleet-regrade -p %s", l.Namespace, `{"spec":{"holderIdentity":null}}`))))
	}
	return out
}

// leaseWarnings warns of another program's Lease that is in another namespace, or that expired without being
// released.
func (in Inputs) leaseWarnings() []Caution {
	out := in.View.warnSplitLease()
	for _, l := range in.View.Leases {
		switch {
		case l.Elsewhere:
			out = append(out, wholeCaution("", fmt.Sprintf(
				"another program uses the Lease %s, so it does not wait for Suffrage: "+
					"let both use one Lease (docs/4-operate/shared-lease.md)",
				l.name())))
		case !l.isHeld(in.Now):
			out = append(out, wholeCaution("", fmt.Sprintf(
				"%q did not release the Lease %s, which expired at %s: Suffrage can take it once it has seen no renewal for the Lease's duration",
				l.Holder, l.name(), text.ShortUTC(l.Until))))
		}
	}
	return out
}

// leaseNamespace returns the namespace of the Lease in a host's settings, or "" if its agent reports no settings.
func (h Host) leaseNamespace() string {
	if !h.Reachable || h.Facts.Settings == nil {
		return ""
	}
	return cmp.Or(h.Facts.Settings.Granted["kubernetes.namespace"], defaultLeaseNamespace)
}

const defaultLeaseNamespace = "suffrage"

// warnSplitLease names the hosts that have not followed a move of the Lease to another namespace. It compares only hosts
// with the same Suffrage, because older agents do not report the namespace.
func (v View) warnSplitLease() []Caution {
	var moved *Host
	for i := range v.Hosts {
		h := &v.Hosts[i]
		if ns := h.leaseNamespace(); ns != "" && ns != defaultLeaseNamespace && (moved == nil || h.Name < moved.Name) {
			moved = h
		}
	}
	if moved == nil {
		return nil
	}
	var others []string
	for _, h := range v.Hosts {
		if ns := h.leaseNamespace(); ns != "" && ns != moved.leaseNamespace() && h.Software == moved.Software {
			others = append(others, h.Name)
		}
	}
	if len(others) == 0 {
		return nil
	}
	slices.Sort(others)
	return []Caution{wholeCaution("", fmt.Sprintf(
		"there are two Leases, so a swap would fail: kubernetes.namespace is %q on %s, but not on %s; "+
			"make it the same on all hosts (docs/4-operate/shared-lease.md)", moved.leaseNamespace(), moved.Name, joinNames(others)))}
}
