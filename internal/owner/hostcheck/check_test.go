package hostcheck

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"net/http/httptest"
	"net/netip"
	"slices"
	"testing"
	"time"

	"suffrage/internal/host/standby"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view"
)

// Only a K3s server whose certificate lacks the address is named.
func TestUnnamedAddress(t *testing.T) {
	shared := netip.MustParseAddr("192.168.50.10")
	servers := map[string]string{"h4": "127.0.0.1:1"} // where nothing listens
	for name, c := range map[string]struct {
		issuer string
		names  []net.IP
	}{
		"h1": {"k3s-server-ca@1766552000", []net.IP{shared.AsSlice()}},
		"h2": {"k3s-server-ca@1766552000", nil},
		"h3": {"another authority", nil},
	} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		text := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: c.issuer}, IPAddresses: c.names, NotAfter: time.Now().Add(time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, text, text, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		s := httptest.NewUnstartedServer(nil)
		s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
		s.StartTLS()
		t.Cleanup(s.Close)
		servers[name] = s.Listener.Addr().String()
	}
	if lack, silent := serversLackingSAN(t.Context(), servers, shared); !slices.Equal(lack, []string{"h2"}) || !slices.Equal(silent, []string{"h4"}) {
		t.Errorf("%v lack the address, want h2; %v do not answer, want h4", lack, silent)
	}
}

func TestElectionWarnings(t *testing.T) {
	for flags, want := range map[string]int{"": 0, "--etcd-arg election-timeout=1000": 0, "--etcd-arg election-timeout=8000": 1} {
		h := standby.Host{Root: t.TempDir(), K3s: &standby.K3s{ConfigDir: distro.K3s.Paths.ConfigDir},
			Systemd: machinetest.Services{Commands: map[string]string{"k3s.service": "k3s server " + flags}}}
		var got view.ConfigCheck
		if checkElections(t.Context(), h, 5*time.Second, &got); len(got.Warnings) != want || len(got.NotChecked) > 0 {
			t.Errorf("%q: %+v", flags, got)
		}
	}
}
