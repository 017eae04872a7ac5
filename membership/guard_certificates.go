package membership

import (
	"fmt"
	"time"

	"suffrage/internal/base/text"
)

// hasExpiredCert reports whether a host's etcd certificate is known to have expired.
func (in Inputs) hasExpiredCert(h *Host) bool {
	return h != nil && h.Facts.CertificateExpires != 0 && h.Facts.CertificateExpires <= in.Now.UnixMicro()
}

// describeExpiredCert says when a host's etcd certificate expired. It returns "" if the certificate is valid or
// unknown.
func (in Inputs) describeExpiredCert(h *Host) string {
	if !in.hasExpiredCert(h) {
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

// keyMargin is how long before its expiry a host's key for the overlay network gets a warning.
const keyMargin = 7 * 24 * time.Hour
