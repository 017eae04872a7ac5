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

func TestSwapFormPreselects(t *testing.T) {
	fleet := func(d membership.Decision, unfit ...int) Model {
		m := Model{Decision: d}
		for i, role := range []string{"voter", "leader", "voter", "standby", "standby"} {
			m.Hosts = append(m.Hosts, Host{Name: fmt.Sprint("h", i+1), Role: role, Mark: "eligible", State: "fit"})
		}
		for _, n := range unfit {
			m.Hosts[n-1].State, m.Hosts[n-1].shown.Word = "unfit", "unfit"
		}
		return m
	}
	way := &membership.Destination{Swaps: []membership.Exchange{{Out: "h2", In: "h5"}, {Out: "h1", In: "h4"}}}
	for name, c := range map[string]struct {
		m    Model
		want [2]string
	}{
		"the plan":                    {fleet(membership.Decision{Plan: &membership.Plan{Out: "h3", In: "h5"}}), [2]string{"h3", "h5"}},
		"a swap that waits":           {fleet(membership.Decision{Destination: way}), [2]string{"h2", "h5"}},
		"the first swap with best":    {fleet(membership.Decision{WithBest: way}), [2]string{"h2", "h5"}},
		"the unfit voter":             {fleet(membership.Decision{}, 3), [2]string{"h3", ""}},
		"two unfit voters":            {fleet(membership.Decision{}, 1, 3), [2]string{"", ""}},
		"no voter after a swap":       {fleet(membership.Decision{}, 4), [2]string{"", "h5"}},
		"no host that is not offered": {fleet(membership.Decision{Destination: way}, 5), [2]string{"h2", "h4"}},
	} {
		if s := c.m.Swaps(); [2]string{s.FirstOut, s.FirstIn} != c.want {
			t.Errorf("%s: %+v, want %q", name, s, c.want)
		}
	}
}
