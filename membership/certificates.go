package membership

import (
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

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
		if a.in.describeExpiredCert(h) != "" {
			code, next = "certificate-expired", a.in.renewAdvice(h.Name)
		}
		out = append(out, newCaution(code, h.Name, a.in.describeExpiry(at, what+" of "+h.Name, "nothing can connect to etcd with it"), next))
	}
	return out
}

// describeExpiredCert says when a host's etcd certificate expired. It returns "" if the certificate is valid or
// unknown.
func (in Inputs) describeExpiredCert(h *Host) string {
	if h == nil || h.Facts.CertificateExpires == 0 || h.Facts.CertificateExpires > in.Now.UnixMicro() {
		return ""
	}
	what := "its etcd certificate"
	if h.Facts.Endpoint != nil { // the agent tells the earlier of the two
		what = "its host.crt or datastore.crt"
	}
	return what + " expired on " + text.ShortUTC(time.UnixMicro(h.Facts.CertificateExpires))
}

// renewAdvice tells the owner how to renew the expired certificates of hosts. All hosts of a fleet renew theirs
// in the same way.
func (in Inputs) renewAdvice(hosts ...string) string {
	h := in.View.host(hosts[0])
	switch {
	case in.Policy.Distro().Embedded:
		return "restart K3s on " + joinNames(hosts) + " to renew its certificates"
	case h != nil && h.Facts.Renewal != nil && h.Facts.Renewal.Failed != "":
		return "Suffrage's agent on " + h.Name + " should renew it, but " + h.Facts.Renewal.Failed
	case h != nil && h.Facts.Renewal != nil:
		return "start the authority and Suffrage's agent on " + joinNames(hosts) + ", which renews it (docs/7-background/authority.md)"
	}
	return "renew the etcd certificate of " + joinNames(hosts) + " (docs/6-other/by-hand.md)"
}

// describeExpiry says when a certificate or a key expires or has expired, what follows from that, and what to
// do.
func (in Inputs) describeExpiry(at int64, what, follows string) string {
	end := time.UnixMicro(at)
	day := end.UTC().Format("2 January 2006")
	if end.After(in.Now) {
		return fmt.Sprintf("%s expires on %s, and then %s", what, day, follows)
	}
	return fmt.Sprintf("%s expired on %s, so %s", what, day, follows)
}
