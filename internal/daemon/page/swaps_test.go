package page

import (
	"fmt"
	"testing"

	"suffrage/membership"
)

func TestSwapFormOffersEveryPair(t *testing.T) {
	hosts := []Host{
		{Name: "h1", Role: "leader", Mark: "pinned"}, {Name: "h2", Role: "voter", Mark: "unmanaged"}, {Name: "h3", Role: "learner"},
		{Name: "h4", Role: "standby", Mark: "eligible", State: "unfit"}, {Name: "h5", Role: "standby", Mark: "ineligible"},
	}
	open := membership.Decision{Operation: &membership.Operation{}}
	for name, c := range map[string]struct {
		m    Model
		want string
	}{
		"any mark and verdict": {Model{Hosts: hosts}, "h1 h2 h4 h5 "},
		"no standby":           {Model{Hosts: hosts[:2]}, "h1 h2 no host is a standby"},
		"under way":            {Model{Hosts: hosts, Decision: open}, "h1 h2 h4 h5 an operation is under way"},
		"a request":            {Model{Hosts: hosts, Request: &membership.Request{}}, "h1 h2 h4 h5 another request comes first"},
		"an outage":            {Model{Mode: membership.UnknownMode}, "the state of the fleet cannot be read"},
	} {
		s, got := c.m.Swaps(), ""
		for _, h := range append(s.Out, s.In...) {
			got += h.Name + " "
		}
		if got += s.None; got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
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
		"the plan":                 {fleet(membership.Decision{Plan: &membership.Plan{Out: "h3", In: "h5"}}), [2]string{"h3", "h5"}},
		"a swap that waits":        {fleet(membership.Decision{Destination: way}), [2]string{"h2", "h5"}},
		"the first swap with best": {fleet(membership.Decision{WithBest: way}), [2]string{"h2", "h5"}},
		"the unfit voter":          {fleet(membership.Decision{}, 3), [2]string{"h3", ""}},
		"two unfit voters":         {fleet(membership.Decision{}, 1, 3), [2]string{"", ""}},
		"no voter after a swap":    {fleet(membership.Decision{}, 4), [2]string{"", "h5"}},
		"fit beside other voters":  {fleet(membership.Decision{Destination: way}, 5), [2]string{"h2", "h5"}},
	} {
		if s := c.m.Swaps(); [2]string{s.FirstOut, s.FirstIn} != c.want {
			t.Errorf("%s: %+v, want %q", name, s, c.want)
		}
	}
}
