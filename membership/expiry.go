package membership

import (
	"fmt"
	"time"
)

// keyMargin is how long before its expiry a host's key for the overlay network gets a warning.
const keyMargin = 7 * 24 * time.Hour

// expired says since when nothing can connect with a host's etcd certificate, or returns "".
func (in Inputs) expired(h *Host) string {
	if h == nil || h.Facts.CertificateExpires == 0 || h.Facts.CertificateExpires > in.Now.UnixMicro() {
		return ""
	}
	what := "its etcd certificate"
	if h.Facts.Endpoint != nil { // the agent tells the earlier of the two
		what = "its host.crt or datastore.crt"
	}
	return what + " expired on " + stamp(time.UnixMicro(h.Facts.CertificateExpires))
}

// renew is the next step for hosts whose certificates expired. All hosts of a fleet renew
// theirs in the same way.
func (in Inputs) renew(hosts ...string) string {
	h := in.View.host(hosts[0])
	switch {
	case in.Policy.Distro().Embedded:
		return "restart K3s on " + names(hosts) + " to renew its certificates"
	case h != nil && h.Facts.Renewal != nil && h.Facts.Renewal.Failed != "":
		return "the agent of " + h.Name + " should renew it, but " + h.Facts.Renewal.Failed
	case h != nil && h.Facts.Renewal != nil:
		return "start the authority and the agent of " + names(hosts) + ", which renews it (docs/7-background/authority.md)"
	}
	return "renew the etcd certificate of " + names(hosts) + " (docs/6-other/by-hand.md)"
}

// expiry warns of what expires soon, or has expired, and what follows.
func (in Inputs) expiry(at int64, what, follows, next string) string {
	end := time.UnixMicro(at)
	day := end.UTC().Format("2 January 2006")
	if end.After(in.Now) {
		return fmt.Sprintf("%s expires on %s, and then %s: %s", what, day, follows, next)
	}
	return fmt.Sprintf("%s expired on %s, so %s: %s", what, day, follows, next)
}
