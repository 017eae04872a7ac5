package view

import (
	"bytes"
	"strings"
	"testing"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/membership"
)

// The steps of the set-up and the preview of mode active ask once, also beside the refusal, and not after either answer.
func TestOwnerIsAskedAboutMachines(t *testing.T) {
	for _, c := range []struct {
		why    string
		fleet  pagetest.Fleet
		answer func(*membership.Inputs)
		want   int
	}{
		{"nothing is wrong", pagetest.Fleet{}, func(*membership.Inputs) {}, 1},
		{"a swap is refused", pagetest.Fleet{Slow: "h3"}, func(*membership.Inputs) {}, 1},
		{"the shared setting", pagetest.Fleet{}, func(in *membership.Inputs) { in.Policy.SeparateMachines = true }, 0},
		{"all but one have a zone", pagetest.Fleet{}, func(in *membership.Inputs) {
			for i := range in.View.Hosts[1:] {
				in.View.Hosts[i].Facts.Zone = in.View.Hosts[i].Name
			}
		}, 0},
	} {
		f := afterInit(c.fleet)
		makeGuests(&fleet.State{Inputs: f.Inputs})
		for i := range f.View.Hosts {
			f.View.Hosts[i].Mark.Eligible = &membership.Say{Value: true}
		}
		c.answer(&f.Inputs)

		_, status := f.status()
		var preview bytes.Buffer
		PrintActivePreview(&preview, f.Inputs, "")
		for _, screen := range []string{status, preview.String()} {
			for _, command := range []string{"config set --local agent.zone MACHINE", "config set controller.separate_machines true"} {
				if got := strings.Count(screen, "sudo suffrage "+command); got != c.want {
					t.Errorf("%s: %q is there %d times, want %d:\n%s", c.why, command, got, c.want, screen)
				}
			}
		}
	}
}
