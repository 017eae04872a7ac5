package main

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/address"
	"suffrage/internal/fleet"
	"suffrage/internal/page/pagetest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// TestStatusScreens: what `suffrage status` prints in the states that its readers meet. Each
// fits a terminal of 80 columns and 24 lines. The files show it; -rewrite writes them anew.
func TestStatusScreens(t *testing.T) {
	now := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	shared := []netip.Addr{netip.MustParseAddr("192.168.50.10")}
	for name, c := range map[string]pagetest.Fleet{
		"starting":        {Young: true},
		"healthy":         {},
		"laptops":         {Hosts: 6, Laptops: 0.08},
		"best-would-gain": {Hosts: 6, Laptops: 0.01},
		"slow-disks":      {SlowDisks: true},
		"one-down":        {Down: "h3"},
		"no-quorum":       {Error: "etcd: no voter answers a read through the quorum within 2s"},
		"swap":            {Open: true, Slow: "h3"},
		"owner":           {Slow: "h3"}, // and no standby may vote
		"on-purpose":      {Down: "h3", Silent: "h3", OnPurpose: "h3"},
		"goes-down":       {OnPurpose: "h3"},
		"too-long-down":   {Down: "h3", Silent: "h3", OnPurpose: "h3", Left: -10 * time.Minute},
		"standby-is-down": {Silent: "h4", OnPurpose: "h4"},
		"standby-is-late": {Silent: "h4", OnPurpose: "h4", Left: -10 * time.Minute},
		"address":         {Address: &address.Shown{IP: shared, Host: "h2", Since: now.Add(-3 * time.Hour)}},
		"no-address":      {Address: &address.Shown{IP: shared}},
	} {
		t.Run(name, func(t *testing.T) {
			in := c.Look(now).Inputs
			if name == "owner" {
				for i := range in.View.Hosts[3:] {
					in.View.Hosts[3+i].Mark = membership.Mark{}
				}
			}
			f := &fleet.Client{}
			l := fleet.State{Inputs: in, Decision: membership.Decide(in), Controller: &etcd.Leadership{Host: "h1", Since: now.Add(-26 * time.Hour)}}
			if in.View.Error != "" {
				l.Controller, l.ControllerNote = nil, "etcd cannot tell without a quorum"
			}
			s := NewStatus(f, l)
			s.Address = c.Address
			var out bytes.Buffer
			s.print(&out)
			file := filepath.Join("testdata", "status", name+".txt")
			if *rewrite {
				if err := os.WriteFile(file, out.Bytes(), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(file)
			if err != nil || string(want) != out.String() {
				t.Errorf("%s (%v): it prints\n%s", file, err, &out)
			}
			lines := strings.Split(strings.TrimRight(out.String(), "\n"), "\n")
			if len(lines) > 24 {
				t.Errorf("%d lines", len(lines))
			}
			for _, l := range lines {
				if len([]rune(l)) > 80 {
					t.Errorf("wider than 80 columns: %s", l)
				}
			}
		})
	}
}
