package settings

import (
	"testing"
	"time"

	"suffrage/internal/rules/distro"
)

func TestMaintenanceIsValidated(t *testing.T) {
	m := Maintenance{Window: "Sun 03:00-05:00", Reboot: RebootWhenRequired}
	for _, zone := range []string{"Berlin", "Local", "localtime", "+02:00", "../etc/passwd"} {
		if (Maintenance{Window: m.Window, Reboot: m.Reboot, TimeZone: zone}).validate(distro.Etcd) == nil {
			t.Errorf("the time zone %q is taken", zone)
		}
	}
	for _, bad := range []Maintenance{{Window: "Sunday night", Reboot: RebootWhenRequired}, {Window: "Sun 03:00-05:00"}, {Reboot: RebootWhenRequired}, {TimeZone: "UTC"}, {Window: "Sun 03:00-05:00", Reboot: "always"}} {
		if bad.validate(distro.Etcd) == nil {
			t.Errorf("%+v is taken", bad)
		}
	}
	if err := (Maintenance{}).validate(distro.External); err != nil || m.validate(distro.K3s) != nil || m.validate(distro.External) == nil {
		t.Error(err, m.validate(distro.K3s), m.validate(distro.External))
	}
}

// Berlin's clocks skip 02:00 to 03:00 on Sunday 2026-03-29, and repeat that hour on 2026-10-25.
func TestMaintenanceInTimeZone(t *testing.T) {
	for _, tt := range []struct{ window, zone, now, until string }{ // in UTC
		{"Sun 03:00-05:00", "", "2026-03-01 03:00", "2026-03-01 05:00"},
		{"Sun 03:00-05:00", "Europe/Berlin", "2026-03-01 02:00", "2026-03-01 04:00"},
		{"Sun 03:00-05:00", "Europe/Berlin", "2026-03-01 04:00", ""},
		{"Sun 03:00-05:00", "Europe/Berlin", "2026-07-05 01:00", "2026-07-05 03:00"},
		{"Sun 03:00-05:00", "Asia/Kolkata", "2026-02-28 21:30", "2026-02-28 23:30"},
		{"Sat 22:00-02:00", "America/Los_Angeles", "2026-03-01 09:59", "2026-03-01 10:00"},
		{"Sun 01:00-02:30", "Europe/Berlin", "2026-03-29 00:30", "2026-03-29 01:00"},
		{"Sun 02:00-03:00", "Europe/Berlin", "2026-03-29 01:00", ""},
		{"Sun 02:00-03:00", "Europe/Berlin", "2026-10-25 00:00", "2026-10-25 02:00"},
		{"", "", "2026-03-01 03:00", ""},
	} {
		const layout = "2006-01-02 15:04"
		now, err := time.Parse(layout, tt.now)
		if err != nil {
			t.Fatal(err)
		}
		until, open := Maintenance{Window: tt.window, TimeZone: tt.zone}.Open(now.Add(time.Second))
		if open != (tt.until != "") || open && until.Format(layout) != tt.until {
			t.Errorf("%+v: open %v until %v", tt, open, until)
		}
	}
}
