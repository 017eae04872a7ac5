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
		r.must(err)
		return string(b)
	}
	file, kept := "/etc/suffrage/host.crt", Kept(r.Data)+"/host.crt"
	was := read(file)
	r.prepare()
	if _, err := os.Readlink(r.underRoot(file)); err == nil {
		t.Fatal("nobody would renew it without a signed list")
	}
	r.put(r.Data+"/fleet/hosts.signed", "x")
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
	r.must(os.Remove(r.underRoot(file)))
	r.put(file, "newer")
	r.prepare()
	if got := read(kept); got != "newer" {
		t.Errorf("the agent has %q", got)
	}
	r.remove()
	if got := read(file); got != "newer" {
		t.Errorf("after the end: %q", got)
	}
}

// The agent can replace a kept certificate with a link. Root must not copy the link's target into a public file.
func TestLeavingPublishesNoSecret(t *testing.T) {
	r := newRig(t)
	r.prepare()
	r.put(r.Data+"/fleet/hosts.signed", "x")
	r.prepare()
	r.put("/etc/secret", "root's")
	kept := r.underRoot(Kept(r.Data) + "/host.crt")
	r.must(os.Remove(kept))
	r.must(os.Symlink(r.underRoot("/etc/secret"), kept))
	if content, err := readKeptFile(kept); err == nil {
		t.Errorf("read %q", content)
	}
}
