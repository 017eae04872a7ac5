package membership

import (
	"time"

	"suffrage/internal/base/advice"
)

// certificateMargin is how long before its expiry a certificate gets a warning. Certificates that a person
// renews often expire on one day on all hosts.
const certificateMargin = 30 * 24 * time.Hour

// warnCertificates warns of etcd certificates that expire soon, and of hosts that do not know the fleet's new
// CA. A certificate that renews itself gets a warning only if that fails.
func (a *assessment) warnCertificates() (out []advice.Text) {
	k3s := a.in.Policy.Distro().Embedded
	for i := range a.in.View.Hosts {
		h := &a.in.View.Hosts[i]
		at, renewal := h.Facts.CertificateExpires, h.Facts.Renewal
		if renewal != nil && renewal.UnknownCA && (k3s || !a.listed[h.Name]) { // join refuses a host with Suffrage's etcd
			out = append(out, advice.Textf("%s does not know the fleet's new CA, and takes no host list; run this on a voter, and type its line on %s: %s",
				h.Name, h.Name, advice.Sudo("suffrage host invite").There()))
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
		if a.in.describeExpiredCert(h) != "" {
			next = a.in.renewAdvice(h.Name)
		}
		out = append(out, advice.From(a.in.expiryWarning(at, what+" of "+h.Name, "nothing can connect to etcd with it", next)))
	}
	return out
}
