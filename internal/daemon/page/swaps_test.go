package page

import (
	"fmt"
	"testing"

	"suffrage/membership"
)

func TestSwaps(t *testing.T) {
	hosts := func(marks ...string) (out []Host) {
		for i, m := range marks {
			h := Host{Name: fmt.Sprintf("h%d", i+1), Role: "voter", Mark: m, State: "fit"}
			if i > 2 {
				h.Role = "standby"
			}
			out = append(out, h)
		}
		return out
	}
	unfit := hosts("eligible", "eligible", "eligible", "eligible")
	unfit[0].State, unfit[3].State = "unfit", "unfit" // an unfit voter may go, an unfit standby may not come
	voterDown, standbyDown := hosts("eligible", "eligible", "eligible", "eligible"), hosts("eligible", "eligible", "eligible", "eligible", "eligible")
	voterDown[1].OnPurpose, standbyDown[3].OnPurpose = true, true
	for name, c := range map[string]struct {
		m    Model
		want string
	}{
		"all":               {Model{Hosts: hosts("eligible", "ineligible", "eligible", "eligible", "eligible")}, "[h1 h2 h3] [h4 h5] "},
		"marks":             {Model{Hosts: hosts("pinned", "unmanaged", "eligible", "ineligible", "unmanaged", "eligible")}, "[h3] [h6] "},
		"all are pinned":    {Model{Hosts: hosts("pinned", "pinned", "pinned", "eligible")}, "[] [h4] every voter is pinned, or has no mark"},
		"no standby":        {Model{Hosts: hosts("eligible", "eligible", "eligible")}, "[h1 h2 h3] [] no standby is eligible and fit"},
		"unfit":             {Model{Hosts: unfit}, "[h1 h2 h3] [] no standby is eligible and fit"},
		"paused":            {Model{Hosts: hosts("eligible", "", "", "eligible"), Paused: &membership.Say{Value: true}}, "[h1 h2 h3] [h4] Suffrage is paused"},
		"a voter is down":   {Model{Hosts: voterDown}, "[h1 h3] [h4] h2 is in maintenance"},
		"a standby is down": {Model{Hosts: standbyDown}, "[h1 h2 h3] [h5] "},
		"under way":         {Model{Hosts: hosts("eligible", "", "", "eligible"), Decision: membership.Decision{Operation: &membership.Operation{}}}, "[h1 h2 h3] [h4] an operation is under way"},
	} {
		if s := c.m.Swaps(); fmt.Sprintf("%v %v %s", s.Out, s.In, s.None) != c.want {
			t.Errorf("%s: %v, want %s", name, s, c.want)
		}
	}
}
