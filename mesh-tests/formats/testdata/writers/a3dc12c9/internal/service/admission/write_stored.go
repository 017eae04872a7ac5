package admission

import (
	"time"

	"suffrage/internal/base/identity"
)

// WriteReinstalled stores that a reinstalled server asks with a proof, and that the owner has let it replace its old key.
func WriteReinstalled(dir string, h identity.RosterHost, proof []byte, old identity.Fingerprint, now time.Time) error {
	s := &Server{dir: dir}
	s.store.noteInvitedAsking(h, proof, now)
	asking := &s.store.Asking[0]
	asking.Admitted, asking.Replaces, asking.By = true, old, "h2"
	return s.saveStore()
}
