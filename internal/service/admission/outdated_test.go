package admission

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// A standby is set back to an image from before two replacements of the CA. One list is all that it needs.
func TestHostFromAnOldImageCatchesUp(t *testing.T) {
	r := newRig(t)
	r.probePort = func(context.Context, string, netip.AddrPort, *identity.Authority) etcdProbe { return etcdProbe{} }
	h2 := r.newRenewal(t, 2)
	h2.Fleet = identity.Source{List: filepath.Join(h2.Kept, "hosts.signed"), Authority: filepath.Join(h2.Dir, "ca.crt")}
	kept := filepath.Join(h2.Kept, "ca.crt")
	r.must(errors.Join(h2.Fleet.Write(r.List()), os.WriteFile(kept, r.ca, 0o644), os.Symlink(kept, h2.Fleet.Authority)))
	r.run(t)
	for range 2 {
		var got Replacement
		if r.must(r.command(t, "replace", OwnerRequest{}, &got)); !got.Done || got.Blocked() {
			t.Fatalf("%+v", got)
		}
	}

	if taken, err := h2.Fleet.Accept(r.List().Text()); !taken || err != nil {
		t.Fatalf("the list is not taken: %v", err)
	}
	_, err := h2.Renew(t.Context(), time.Now())
	r.must(err)
	if ca, err := os.ReadFile(kept); err != nil || string(ca) != r.List().CA || !Renewed(h2.Dir, h2.Fleet) {
		t.Errorf("h2 has not got the newest ca.crt and a certificate of it: %v", err)
	}
}
