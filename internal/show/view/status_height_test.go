package view

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// TestStatusFitsOneScreen prints each state of six hosts with a CA, and with each choice of open steps.
func TestStatusFitsOneScreen(t *testing.T) {
	states := maps.Clone(pagetest.States)
	states["readme"] = pagetest.Laptops
	for name, fleet := range states {
		t.Run(name, func(t *testing.T) {
			fleet.Backups = true
			state := fleet.Look(time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC))
			state.Authority.Missing = map[string]string{}
			for _, h := range state.Inputs.View.Hosts {
				if !h.Reachable {
					state.Authority.Missing[h.Name] = "its agent does not answer"
				}
			}
			for done := range 36 {
				// The key and the URL are on no host, only on h1, or on all.
				marks, placement, key, url := done&1 != 0, done&2 != 0, done/4%3, done/12
				l := state
				l.Inputs.View.Hosts = slices.Clone(l.Inputs.View.Hosts)
				if placement {
					l.Inputs.Policy.Placement = membership.PlaceBest
				}
				for i := range l.Inputs.View.Hosts {
					h := &l.Inputs.View.Hosts[i]
					has := func(secret int) bool { return secret == 2 || secret == 1 && i == 0 }
					h.Facts.LacksNotifyURL = !has(url)
					if !marks {
						h.Mark = membership.Mark{}
					}
					if !has(key) {
						h.Facts.Backup = nil
					} else {
						facts := *cmp.Or(h.Facts.Backup, &fitness.BackupFacts{})
						facts.HasKey, h.Facts.Backup = true, &facts
					}
				}
				l.Decision = membership.Decide(l.Inputs)
				s := NewStatus(settings.Settings{}, l)
				s.Backup = &etcd.Bundle{}
				if key > 0 {
					s.Backup.At = l.Inputs.Now
				}
				s.SetSetup(l, Secrets{})
				s.SetAuthority(l.Authority)
				var out strings.Builder
				s.Print(&out)
				if rows := countRows(out.String()); rows > 24 {
					t.Fatalf("%d rows:\n%s", rows, &out)
				}
			}
		})
	}
}
