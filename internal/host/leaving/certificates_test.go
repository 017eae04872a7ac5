package leaving

import (
	"os"
	"testing"

	"suffrage/internal/host/standby"
)

func TestRenewedCertificateStays(t *testing.T) {
	const file = "/etc/suffrage/host.crt"
	r := newRig(t)
	r.prepare()
	r.Put(r.Data+"/fleet/hosts.signed", "x")
	r.prepare()
	r.Put(standby.Kept(r.Data)+"/host.crt", "newer")

	r.remove()
	if got, err := os.ReadFile(r.Path(file)); string(got) != "newer" {
		t.Errorf("after the end: %q, %v", got, err)
	}
}

// The agent can replace a kept certificate with a link. Root must not copy the link's target into a public file.
func TestLeavingPublishesNoSecret(t *testing.T) {
	r := newRig(t)
	r.prepare()
	r.Put(r.Data+"/fleet/hosts.signed", "x")
	r.prepare()
	r.Put("/etc/secret", "root's")
	kept := r.Path(standby.Kept(r.Data) + "/host.crt")
	r.Must(os.Remove(kept))
	r.Must(os.Symlink(r.Path("/etc/secret"), kept))
	if content, err := readKeptFile(kept); err == nil {
		t.Errorf("read %q", content)
	}
}
