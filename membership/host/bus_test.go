package host

import (
	"sync/atomic"
	"testing"

	godbus "github.com/godbus/dbus/v5"
)

// restartingUnit is a unit that has stopped, and starts again after some reads of its properties.
type restartingUnit struct{ readsLeft atomic.Int32 }

func (u *restartingUnit) Get(_, name string) (godbus.Variant, *godbus.Error) {
	values := map[string]any{"InvocationID": []byte{1}, "LoadState": "loaded", "ActiveState": "inactive", "MainPID": uint32(0), "ExecMainPID": uint32(10)}
	if u.readsLeft.Add(-1) < 0 {
		values = map[string]any{"InvocationID": []byte{2}, "LoadState": "loaded", "ActiveState": "active", "MainPID": uint32(20), "ExecMainPID": uint32(20)}
	}
	return godbus.MakeVariant(values[name]), nil
}

// The properties are read one by one. Wherever a start falls between them, its ID must not come with the old state.
func TestNewStartHasItsOwnState(t *testing.T) {
	u := Systemd{Name: "suffrage-member.service", Bus: privateBus(t)}
	systemd, err := u.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	unit := &restartingUnit{}
	if _, err := systemd.raw.RequestName("org.freedesktop.systemd1", 0); err != nil {
		t.Fatal(err)
	}
	if err := systemd.raw.Export(unit, systemd.unitObject().Path(), "org.freedesktop.DBus.Properties"); err != nil {
		t.Fatal(err)
	}
	c, err := u.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for reads := range int32(6) {
		unit.readsLeft.Store(reads)
		p, err := c.readState(t.Context())
		if isNew := p.invocation == "02"; err != nil || isNew != (reads == 0) || isNew && (p.active != "active" || p.pid != 20) {
			t.Errorf("a start after %d reads: %+v, %v", reads, p, err)
		}
	}
}
