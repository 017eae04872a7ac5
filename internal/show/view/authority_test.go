package view

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

func TestAuthorityWarnings(t *testing.T) {
	in := membership.Inputs{Now: answerTime, Downtime: &membership.Downtime{Host: "h2"}}
	in.View.Hosts = []membership.Host{{Name: "h1", Since: answerTime.Add(-time.Hour)}}
	in.Policy.Period = fitness.Duration(3 * time.Second)

	for name, c := range map[string]struct {
		change func(*fleet.Authority)
		want   string
	}{
		"whole":          {func(*fleet.Authority) {}, ""},
		"an older fleet": {func(a *fleet.Authority) { a.Holders = nil }, "0 of 2 other hosts have a copy of the CA; run on h1: sudo suffrage authority copies"},
		"offline":        {func(a *fleet.Authority) { a.Holders, a.Want, a.Chosen, a.Answers = nil, 0, true, false }, ""},
		"stopped":        {func(a *fleet.Authority) { a.Answers = false }, "run on h1: sudo suffrage authority take"},
		"a lost copy":    {func(a *fleet.Authority) { a.Missing = map[string]string{"h3": "why"} }, "copy on h3 is missing: why"},
		"maintenance":    {func(a *fleet.Authority) { a.Missing = map[string]string{"h2": "why"} }, ""},
		"a lost host":    {func(a *fleet.Authority) { a.Alive = false }, "run on h2 or h3: sudo suffrage host replace h1"},
		"the survivor":   {func(a *fleet.Authority) { a.Alive, a.Replaced = false, true }, ""},
		"the only CA":    {func(a *fleet.Authority) { a.Alive, a.Holders = false, nil }, "sudo suffrage authority reset"},
		"a removal":      {func(a *fleet.Authority) { a.Retiring, a.Exposed = true, []string{"h4"} }, "removed h4 can use"},
	} {
		a := fleet.Authority{Host: "h1", Answers: true, Alive: true, Holders: []string{"h2", "h3"}, Want: 2}
		c.change(&a)
		got := ""
		for _, warning := range copyCautions(a, quorum.Service{}, in) {
			got += warning.Text.String() + "\n"
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
