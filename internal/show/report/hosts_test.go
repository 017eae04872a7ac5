package report

import (
	"slices"
	"testing"

	"suffrage/fitness"
	"suffrage/membership/timeline"
)

func TestMissingSamplesBlameNoSignal(t *testing.T) {
	r := reportOf(0, minute, moment(0, slow, func(m *timeline.Moment) {
		m.Hosts[1].Status, m.Hosts[1].Reasons = fitness.StatusUnknown, []string{"memory", "wal_fsync"}
	}))

	var got []string
	for _, h := range r.Hosts {
		for _, s := range h.Reasons {
			got = append(got, h.Host+": "+s.Reason)
		}
	}
	if want := []string{"h2: missing samples", "h3: rtt h1"}; !slices.Equal(got, want) {
		t.Errorf("the reasons are %q, want %q", got, want)
	}
}
