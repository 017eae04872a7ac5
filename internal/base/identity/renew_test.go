package identity

import (
	"crypto/x509"
	"math/big"
	"testing"
	"time"
)

func TestRenewAt(t *testing.T) {
	signed := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	const day = 24 * time.Hour
	for _, tt := range []struct {
		name   string
		good   time.Duration // from when it was signed
		serial int64
		left   time.Duration // when it is renewed
	}{
		{"a third is left", 360 * day, 1000, 120 * day},
		{"a half is left", 360 * day, 999, 180*day - 360*day/6/1000},
		{"between", 360 * day, 500, 150 * day},
		{"the shortest one", time.Hour, 2000, 20 * time.Minute},
		{"one that was never good", -day, 7, 0},
	} {
		cert := &x509.Certificate{SerialNumber: big.NewInt(tt.serial), NotBefore: signed.Add(-backdate), NotAfter: signed.Add(tt.good)}
		if left := cert.NotAfter.Sub(RenewAt(cert)); left != tt.left {
			t.Errorf("%s: it is renewed when %v are left, want %v", tt.name, left, tt.left)
		}
	}
}
