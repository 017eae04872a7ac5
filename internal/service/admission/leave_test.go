package admission

import (
	"slices"
	"testing"

	"suffrage/internal/base/identity"
)

// TestLeave: a host takes itself off the list, and nobody else can.
func TestLeave(t *testing.T) {
	r := newRig(t)
	r.run(t)
	h2 := r.newcomer(2)
	r.mu.Lock()
	err := r.editAndSign(t.Context(), func(l *identity.List) (bool, error) { return addHost(l, h2.Host) })
	r.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	other := r.newcomer(3)
	other.Host = identity.RosterHost{Name: "h2", Address: h2.Host.Address, Port: h2.Host.Port, Fingerprint: other.Host.Fingerprint}
	if err := other.Leave(t.Context(), ListIn(r.dir), true); err != nil || len(r.List().Hosts) != 2 {
		t.Errorf("with another key: %v, %d hosts", err, len(r.List().Hosts))
	}
	for range 2 {
		if err := h2.Leave(t.Context(), ListIn(r.dir), true); err != nil {
			t.Error(err)
		}
	}
	if l := r.List(); l.Number != 3 || len(l.Hosts) != 1 || !slices.Contains(l.Removed, h2.Host.Fingerprint) {
		t.Errorf("list %+v", l)
	}
}
