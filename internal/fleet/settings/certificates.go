package settings

import (
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// CheckCertificateDates returns an error if this host's client certificate for etcd is not valid now. etcd's client
// would report that only as a timeout. k3sUnit is the unit of K3s's server if K3s has made the certificate.
func CheckCertificateDates(path, k3sUnit string) error {
	cert, err := identity.LoadCertificate(path)
	now := time.Now()
	switch {
	case err != nil: // there may be none, and the client reports an unreadable one
		return nil
	case now.Before(cert.NotBefore):
		return advice.Errorf("this host's etcd certificate is not valid before %s,\n  but its clock says %s\n  → Set the clock: %s",
			text.UTCMinute(cert.NotBefore), text.UTCMinute(now), advice.Sudo("timedatectl set-ntp true"))
	case !now.After(cert.NotAfter):
		return nil
	case k3sUnit == "":
		return fmt.Errorf("this host's etcd certificate expired on %s\n  → If the clock is right, renew %s\n    (docs/runbooks/SuffrageExpired.md)", text.UTCMinute(cert.NotAfter), path)
	}
	return advice.Errorf("K3s's etcd certificate on this host expired on %s\n  → If the clock is right, restart K3s to renew it, one server at a time:\n    %s",
		text.UTCMinute(cert.NotAfter), advice.Sudo("systemctl restart %s", k3sUnit))
}

// ExplainTimeout returns why etcd does not answer if this host's certificate is the cause, or nil.
func (s Settings) ExplainTimeout() error {
	unit := ""
	if _, cert, _ := s.K3s.EtcdTLS(); s.Distro().Embedded && s.Etcd.Cert == cert {
		if host.Fenced(s.Data) != nil { // a former server does not use it, and a restart would not renew it
			return nil
		}
		if unit = s.Agent.Unit; !host.SystemdUnit.MatchString(unit) {
			unit = distro.K3s.ServerUnit
		}
	}
	return CheckCertificateDates(s.Etcd.Cert, unit)
}
