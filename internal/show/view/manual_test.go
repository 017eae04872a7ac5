package view

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/mesh-tests/pages"
)

// manualScreens are what commands print for model fleets beside K3s, with the default limits.
func manualScreens() map[string]func(io.Writer) {
	now := time.Date(2026, 3, 3, 12, 0, 0, 0, time.UTC)
	look := func(f pagetest.Fleet, changes ...func(*membership.Inputs)) fleet.State {
		f.K3s = true
		l := f.Look(now)
		for _, change := range changes {
			change(&l.Inputs)
		}
		l.Decision = membership.Decide(l.Inputs)
		return l
	}
	status := func(l fleet.State) func(io.Writer) {
		s := NewStatus(settings.Settings{}, l)
		s.SetAuthority(l.Authority)
		return s.Print
	}
	unpinned := func(in *membership.Inputs) { in.View.Hosts[0].Mark.Pinned = nil }
	unmarkedStandby := func(in *membership.Inputs) { in.View.Hosts[3].Mark = membership.Mark{} }
	zones := func(in *membership.Inputs) {
		for i, zone := range []string{"house", "house", "garage", "house"} {
			in.View.Hosts[i].Facts.Zone = zone
		}
	}
	justDown := func(in *membership.Inputs) { in.View.Members[2].Since = now.Add(-20 * time.Minute) }
	hung := func(in *membership.Inputs) {
		in.View.Members[2].Since = now.Add(-45 * time.Second)
		in.View.Hosts[2].Facts.Symptoms = &fitness.Symptoms{Hung: fitness.Duration(45 * time.Second)}
	}
	slowReads := func(in *membership.Inputs) {
		in.View.Hosts[2].Facts.QuorumReads = &fitness.QuorumReads{Mean: 0.21, Lasting: 0.23}
	}
	slowLink := pagetest.Fleet{Hosts: 4, Slow: "h3", Delay: 0.4}
	return map[string]func(io.Writer){
		"healthy":    status(look(pagetest.Fleet{Hosts: 4, Backups: true}, unpinned)),
		"voter-down": status(look(pagetest.Fleet{Hosts: 4, Down: "h3", Silent: "h3", Backups: true}, unpinned, justDown)),
		"hang":       status(look(pagetest.Fleet{Hosts: 3, Down: "h3"}, unpinned, hung)),
		"slow-disks": status(look(pagetest.Fleet{Hosts: 3, SlowDisks: true})),
		"slow-reads": status(look(pagetest.Fleet{Hosts: 3}, unpinned, slowReads)),
		"zones":      status(look(pagetest.Fleet{Hosts: 4}, zones)),
		"laptops":    status(look(pagetest.Laptops)),
		"refusal":    status(look(pagetest.Fleet{Hosts: 4, Slow: "h3", Delay: 0.6}, unmarkedStandby)),
		"explain":    Explain(look(pagetest.Fleet{Hosts: 4}), "h4").Print,
		"incidents":  func(w io.Writer) { printIncidents(w, lastNight()) },
		"preview":    func(w io.Writer) { PrintActivePreview(w, look(slowLink, unpinned).Inputs, membership.PlaceBest) },
	}
}

// TestManualScreens compares each block of the manual that names a screen with what the program
// prints. -rewrite writes the blocks anew.
func TestManualScreens(t *testing.T) {
	screens, shown := manualScreens(), map[string]bool{}
	for _, page := range pages.All(t) {
		text := pages.Read(t, page)
		for _, b := range pages.Blocks(text) {
			if b.Screen == "" {
				continue
			}
			if shown[b.Screen] = true; screens[b.Screen] == nil {
				t.Fatalf("%s:%d: there is no screen %q", page, b.Line, b.Screen)
			}
			var out bytes.Buffer
			screens[b.Screen](&out)
			got, head := strings.TrimRight(out.String(), "\n")+"\n", "screen="+b.Screen+"\n"
			switch {
			case got == b.Text:
			case *rewrite:
				text = strings.Replace(text, head+b.Text+"```", head+got+"```", 1)
				if err := os.WriteFile(filepath.Join("../../..", page), []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			default:
				t.Errorf("%s:%d is out of date: run go test ./internal/show/view -run TestManualScreens -rewrite\nThe program prints:\n%s", page, b.Line, got)
			}
		}
	}
	for name := range screens {
		if !shown[name] {
			t.Errorf("no page shows the screen %q", name)
		}
	}
}
