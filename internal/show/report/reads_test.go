package report

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/membership/timeline"
)

func TestReportTellsOfSlowReads(t *testing.T) {
	recorded := func(read fitness.Figure) func(*timeline.Moment) {
		return func(m *timeline.Moment) {
			d := membership.Decision{Reads: []membership.ReadCheck{{Host: "h1", Read: 0.002}, {Host: "h3", Read: read, IsSlow: true}}}
			line, err := timeline.MomentOf(membership.Inputs{Now: m.At}, d).Outlook.Line()
			if err != nil {
				t.Fatal(err)
			}
			outlooks, err := ReadOutlooks("a day", bytes.NewReader(line))
			if err != nil {
				t.Fatal(err)
			}
			m.Outlook = outlooks[m.At]
		}
	}
	r := reportOf(0, 6*time.Minute, moment(0, recorded(0.21)), moment(2*time.Minute, recorded(0.1)), moment(4*time.Minute))

	if len(r.SlowReads) != 1 || r.SlowReads[0].Seconds != 240 {
		t.Errorf("want four minutes of h3, got %+v", r.SlowReads)
	}
	if first := strings.Join(r.findings()[0].Lines, " "); !strings.Contains(first, "a read through h3 took up to 210 ms") {
		t.Errorf("the first finding is %q", first)
	}
}
