package identity

import (
	"crypto/x509"
	"math/big"
	"time"
)

// RenewAt is when a host renews its certificate: when between a half and a third of its time is left. The
// serial number, which differs between hosts, spreads the hosts over the days between.
func RenewAt(cert *x509.Certificate) time.Time {
	life := max(0, cert.NotAfter.Sub(cert.NotBefore.Add(backdate)))
	const parts = 1000
	part := new(big.Int).Mod(cert.SerialNumber, big.NewInt(parts)).Int64()
	return cert.NotAfter.Add(-life / 3).Add(-life / 6 / parts * time.Duration(part))
}
