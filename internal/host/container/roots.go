package container

import (
	"crypto/x509"
	"fmt"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// TrustPublicCAs gives a process in a container the public CAs, which notifications and S3 need. Each distribution
// keeps its own list elsewhere, so no mount works on all of them. Go uses these only if it finds none in the container.
func TrustPublicCAs() error {
	if !Inside() {
		return nil
	}
	pool := x509.NewCertPool()
	for root := range bundle.Roots() {
		certificate, err := x509.ParseCertificate(root.Certificate)
		if err != nil {
			return fmt.Errorf("read the built-in list of public CAs: %w", err)
		}
		pool.AddCertWithConstraint(certificate, root.Constraint)
	}
	x509.SetFallbackRoots(pool)
	return nil
}
