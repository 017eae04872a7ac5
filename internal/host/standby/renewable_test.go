package standby

import (
	"os"
	"strings"
	"testing"
)

// TestAgentRenews: in a fleet with a signed list the agent gets the certificate, and a host that leaves keeps it.
func TestAgentRenews(t *testing.T) {
	r := newRig(t)
	read := func(path string) string {
		t.Helper()
		b, err := os.ReadFile(r.underRoot(path))
		r.Must(err)
		return string(b)
	}
	file, kept := "/etc/suffrage/host.crt", Kept(r.Data)+"/host.crt"
	was := read(file)
	r.prepare()
	if _, err := os.Readlink(r.underRoot(file)); err == nil {
		t.Fatal("nobody would renew it without a signed list")
	}
	r.Put(r.Data+"/fleet/hosts.signed", "x")
	if c := r.checkCertificates(); c.State != OK || !strings.HasSuffix(c.Found, "sudo suffrage standby prepare") {
		t.Errorf("a plain file: %+v", c)
	}
	r.prepare()
	if to, err := os.Readlink(r.underRoot(file)); err != nil || to != kept || read(kept) != was {
		t.Fatalf("%s leads to %q, %v", file, to, err)
	}
	if did := r.prepare(); len(did) > 0 {
		t.Errorf("again: %q", did)
	}
	// The owner installs another one over the link.
	r.Must(os.Remove(r.underRoot(file)))
	r.Put(file, "newer")
	r.prepare()
	if got := read(kept); got != "newer" {
		t.Errorf("the agent has %q", got)
	}
}
