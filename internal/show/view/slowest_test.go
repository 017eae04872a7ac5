package view

import (
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
)

func TestOneSlowHostDoesNotSlowTheOthers(t *testing.T) {
	for name, c := range map[string]struct {
		fleet pagetest.Fleet
		slow  []string
	}{
		"nobody":            {pagetest.Fleet{}, nil},
		"a voter":           {pagetest.Fleet{Slow: "h3"}, []string{"h3"}},
		"one of three":      {pagetest.Fleet{Slow: "h1", Hosts: 3}, []string{"h1"}},
		"a standby":         {pagetest.Fleet{Slow: "h5"}, []string{"h5"}},
		"within the limits": {pagetest.Fleet{Slow: "h3", K3s: true}, []string{"h3"}},
		"a marginal voter":  {pagetest.Fleet{Slow: "h3", Delay: 0.2, K3s: true}, []string{"h3"}},
		"all voters":        {pagetest.Laptops, []string{"h1", "h2", "h3"}},
	} {
		l := c.fleet.Look(time.Now())
		for host, f := range OwnFigures(l.Inputs, l.Decision, fitness.RTT) {
			if !f.Known || (f.Figure > 0.01) != slices.Contains(c.slow, host) {
				t.Errorf("%s: %+v", name, f)
			}
		}
		if got := FindSlowest(l.Inputs, l.Decision).Hosts; !slices.Equal(got, c.slow) {
			t.Errorf("%s: the slowest are %v, want %v", name, got, c.slow)
		}
	}
}

func TestStatusNamesTheSlowestIfAllDisksMissTheLimit(t *testing.T) {
	l := pagetest.Fleet{SlowDisks: true}.Look(time.Now())
	if got := FindSlowest(l.Inputs, l.Decision); got.Hosts != nil {
		t.Errorf("the disks are alike, but %s", got)
	}
	for i, r := range l.Inputs.Readings {
		if r.Host == "h2" && r.Signal == fitness.WALFsync {
			l.Inputs.Readings[i].Figure = 0.09
		}
	}
	l.Decision = membership.Decide(l.Inputs)
	var out strings.Builder
	NewStatus(settings.Settings{}, l).Print(&out)
	if want := "h2 is by far the slowest."; !strings.Contains(out.String(), want) {
		t.Errorf("no %q in\n%s", want, &out)
	}
}

func TestTroublesReadAsClauses(t *testing.T) {
	for want, r := range map[string]fitness.Reason{
		"round trips to h1 take up to 300 ms (limit 100 ms)":                 {Signal: fitness.RTT, Peer: "h1", Band: fitness.Over, Figure: 0.3, Limit: 0.1},
		"round trips to h1 take up to 300 ms (limit 250 ms for a new voter)": {Signal: fitness.RTT, Peer: "h1", Band: fitness.Between, Figure: 0.3, Limit: 0.25},
		"round trips to h1 get no answer in time":                            {Signal: fitness.RTT, Peer: "h1", Band: fitness.Over, Figure: fitness.Inf},
		"only 1.0 GiB of memory is available (needs 2.0 GiB)":                {Signal: fitness.Memory, Band: fitness.Over, Figure: 1 << 30, Limit: 2 << 30},
		"there is no figure for wal_fsync (probe fails: disk full)":          {Signal: fitness.WALFsync, Band: fitness.Unknown, Note: "probe fails: disk full"},
	} {
		if got := describeCauses(fitness.Verdict{Host: "h3", Reasons: []fitness.Reason{r}})[0]; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
