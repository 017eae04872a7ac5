package control

import (
	"testing"

	"suffrage/membership"
)

func TestReadsAreInMetrics(t *testing.T) {
	d := membership.Decision{Reads: []membership.ReadCheck{
		{Host: "h1", Read: 0.002, Limit: 0.025}, {Host: "h3", Read: 0.21, Limit: 0.03, IsSlow: true}}}
	wantSeries(t, values(t, page(membership.Inputs{}, d)), map[string]float64{
		`quorum_read_seconds{host=h3}`:       0.21,
		`quorum_read_limit_seconds{host=h3}`: 0.03,
		`quorum_read_slow{host=h3}`:          1,
		`quorum_read_slow{host=h1}`:          0,
	})
}
