package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// warnReboots warns about hosts that need a reboot, and about those that would reboot without asking.
func (in Inputs) warnReboots() (out []Caution) {
	for _, h := range in.View.Hosts {
		if !h.Reachable {
			continue
		}
		if why := h.Facts.System.NeedsReboot; why != "" && !in.isInMaintenance(h.Name) {
			next := advice.From(advice.Run("suffrage host reboot %s", h.Name))
			switch {
			case in.Policy.Maintenance != "" && in.knownMode() == DryRun:
				next = advice.Textf("%s; in another mode the window %s would reboot it", next, in.Policy.Maintenance)
			case in.Policy.Maintenance != "":
				next = advice.Textf("%s; or wait for the window %s", next, in.Policy.Maintenance)
			}
			out = append(out, newCaution("needs-reboot", h.Name, h.Name+" needs a reboot for "+why, next))
		}
		if by := h.Facts.System.RebootsBy; by != "" {
			summary := fmt.Sprintf("%s reboots by itself (%s) and asks nobody, so two hosts may be down at once (docs/4-operate/reboot.md)",
				h.Name, by)
			out = append(out, newCaution("reboots-itself", h.Name, summary, ""))
		}
	}
	return out
}

// RebootsWanted reports whether a host that answers needs a reboot.
func RebootsWanted(in Inputs) bool {
	return len(in.View.hostsThat(func(h Host) bool { return h.Reachable && h.Facts.System.NeedsReboot != "" })) > 0
}

// certificateMargin is how long before its expiry a certificate gets a warning. Certificates that a person
// renews often expire on one day on all hosts.
const certificateMargin = 30 * 24 * time.Hour

// warnCertificates warns of etcd certificates that expire soon, and of hosts that do not know the fleet's new
// CA. A certificate that renews itself gets a warning only if that fails.
func (a *assessment) warnCertificates() (out []Caution) {
	k3s := a.in.Policy.Distro().Embedded
	for i := range a.in.View.Hosts {
		h := &a.in.View.Hosts[i]
		at, renewal := h.Facts.CertificateExpires, h.Facts.Renewal
		if renewal != nil && renewal.UnknownCA && (k3s || !a.listed[h.Name]) { // join refuses a host with Suffrage's etcd
			out = append(out, newCaution("unknown-ca", h.Name, h.Name+" does not know the fleet's new CA, and takes no host list",
				advice.Textf("run this on a voter, and type its line on %s: %s", h.Name, advice.Sudo("suffrage host invite").There())))
		}
		if at == 0 || at >= a.in.Now.Add(certificateMargin).UnixMicro() {
			continue
		}
		what, next := "the etcd certificate", "renew it before that (docs/6-other/by-hand.md)"
		if h.Facts.Endpoint != nil {
			what = "host.crt or datastore.crt"
		}
		switch {
		case k3s && !a.listed[h.Name]: // a former K3s server can do without its certificate
			continue
		case k3s:
			next = "restart K3s there before that to renew it"
		case renewal != nil && renewal.Failed != "":
			next = "it should renew itself, but " + renewal.Failed
		case renewal != nil && h.Facts.Endpoint == nil:
			continue
		}
		code := NoteCode("certificate-expires")
		if a.in.hasExpiredCert(h) {
			code, next = "certificate-expired", a.in.renewAdvice(h.Name)
		}
		out = append(out, newCaution(code, h.Name, a.in.describeExpiry(at, what+" of "+h.Name, "nothing can connect to etcd with it"), next))
	}
	return out
}

// maxUncomparedTime is how long the voters' data may go without a comparison before the owner gets a
// warning. Kubernetes compacts every 5 minutes, Suffrage's own members every hour.
const maxUncomparedTime = 24 * time.Hour

// warnUncompared warns if the voters' data have not been compared for a day, because damage would go unnoticed.
func warnUncompared(in Inputs) []Caution {
	d := in.View.Data
	if d == nil || in.Now.Sub(d.At) < maxUncomparedTime {
		return nil
	}
	return []Caution{wholeCaution("data-uncompared", fmt.Sprintf(
		"the voters' data have not been compared since %s, so damage would go unnoticed (docs/7-background/swap.md#damaged-data)",
		text.ShortUTC(d.At)))}
}

// leaseWarnings warns of another program's Lease that is in another namespace, or that expired without being
// released.
func (in Inputs) leaseWarnings() []Caution {
	out := in.View.warnSplitLease()
	for _, l := range in.View.Leases {
		switch {
		case l.Elsewhere:
			out = append(out, wholeCaution("lease-elsewhere", fmt.Sprintf(
				"another program uses the Lease %s, so it does not wait for Suffrage: "+
					"let both use one Lease (docs/4-operate/shared-lease.md)",
				l.name())))
		case !l.isHeld(in.Now):
			out = append(out, wholeCaution("lease-expired", fmt.Sprintf(
				"%q did not release the Lease %s, which expired at %s: Suffrage can take it once it has seen no renewal for the Lease's duration",
				l.Holder, l.name(), text.ShortUTC(l.Until))))
		}
	}
	return out
}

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
	return []Caution{wholeCaution("lease-split", fmt.Sprintf(
		"there are two Leases, so a swap would fail: kubernetes.namespace is %q on %s, but not on %s; "+
			"make it the same on all hosts (docs/4-operate/shared-lease.md)", moved.leaseNamespace(), moved.Name, joinNames(others)))}
}

// leaseNamespace returns the namespace of the Lease in a host's settings, or "" if its agent reports no settings.
func (h Host) leaseNamespace() string {
	if !h.Reachable || h.Facts.Settings == nil {
		return ""
	}
	return cmp.Or(h.Facts.Settings.Granted["kubernetes.namespace"], defaultLeaseNamespace)
}

const defaultLeaseNamespace = "suffrage"

// warnNoAgents warns the owner of a fleet without agents.
func (a *assessment) warnNoAgents() []Caution {
	if a.in.View.HasAgents() {
		return nil
	}
	unread := each(a.in.View.Trips.Errors, func(e string) Caution {
		return wholeCaution("trips-unread", "etcd's own round trips could not be read: "+e)
	})
	return append(unread, wholeCaution("no-agents",
		"no host runs an agent, so Suffrage looks only at who leads etcd (docs/6-other/your-etcd.md)"))
}

// warnHighTarget warns of a target that is too high.
func (a *assessment) warnHighTarget() []Caution {
	if t := a.in.Policy.Target; t > MaxTarget && KeepsTarget(t) && a.in.Request == nil {
		return []Caution{wholeCaution("target-high", advice.Textf("the target is %d voters, and more than %d make every write slower: %s",
			t, MaxTarget, advice.Run("suffrage target %d", MaxTarget)))}
	}
	return nil
}

// warnRegrow says that a restored fleet lacks voters, and what it waits for.
func warnRegrow(in Inputs) []Caution {
	p, n := in.Policy, len(in.View.Voters())
	if n >= p.Regrow || !in.View.IsUsable() {
		return nil
	}
	j := classifyJoinedHosts(in)
	next := (n + 1) | 1 // the next odd number
	has := fmt.Sprintf("the restored fleet has %d of its %d voters", n, p.Regrow)
	var stay advice.Text
	if n%2 == 1 {
		stay = advice.Textf("; to stay at %d: %s", n, advice.Run("suffrage target %d", n))
	}
	missing := next - j.eligible - len(j.unmarked)
	switch {
	case next >= p.Maximum:
		return []Caution{wholeCaution("regrowing", advice.Textf("%s; to let it grow, raise controller.maximum to %d%s", has, p.Regrow+1, stay))}
	case p.IsPaused():
		return []Caution{wholeCaution("regrowing", advice.Textf("%s, and does not grow while Suffrage is paused: %s%s",
			has, advice.Run("suffrage resume"), stay))}
	case missing <= 0:
		return []Caution{wholeCaution("regrowing", advice.From(has+", and the controller adds the next one"))}
	}
	hosts := fmt.Sprintf("%d more hosts have", missing)
	if missing == 1 {
		hosts = "1 more host has"
	}
	why := ""
	if len(j.excluded) > 0 {
		why = " (" + joinAtMost(j.excluded, 3) + ")"
	}
	return []Caution{wholeCaution("regrowing", advice.Textf("%s, and grows to %d when %s joined%s: %s%s",
		has, next, hosts, why, advice.Sudo("suffrage host invite"), stay))}
}
