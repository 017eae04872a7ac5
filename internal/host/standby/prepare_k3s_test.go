package standby

import (
	"os"
	"slices"
	"testing"

	"suffrage/internal/host/manifest"
	"suffrage/membership/host"
)

// The controller starts with the server that a host may be given, also where an earlier
// release prepared the host. Whoever disables it is not overruled.
func TestControllerStartsWithTheServer(t *testing.T) {
	for _, tt := range []struct {
		flavour string
		rig     func(*testing.T) *rig
	}{{"etcd", newRig}, {"k3s", k3sRig}} {
		t.Run(tt.flavour, func(t *testing.T) {
			r := tt.rig(t)
			if r.K3s != nil && os.Geteuid() != 0 {
				t.Skip("SKIPPED: what K3s has is root's")
			}
			enabled := func() string {
				f, err := r.Units.File(t.Context(), host.Systemd{Name: controllerUnit, Data: r.Data})
				r.Must(err)
				return f.Enabled
			}
			r.prepare()
			if got := enabled(); got != "enabled" {
				t.Errorf("prepared, it is %s", got)
			}
			r.Must(r.Units.Enable(t.Context(), controllerUnit, false))
			r.prepare()
			if got := enabled(); got != "disabled" {
				t.Errorf("disabled by its owner and prepared again, it is %s", got)
			}

			m, err := r.Files().Read()
			r.Must(err)
			m.Changes = slices.DeleteFunc(m.Changes,
				func(c manifest.Change) bool { return c.Kind == manifest.EnabledUnit && c.Path == controllerUnit })
			r.Must(r.Files().Save(m))
			r.prepare()
			if got := enabled(); got != "enabled" {
				t.Errorf("prepared by an older release, which did not enable it, and now again, it is %s", got)
			}
		})
	}
}
