package view

import (
	"strings"
	"testing"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/service/incidentlog"
	"suffrage/membership"
)

func TestExplainSaysWhyItHasNoIncidents(t *testing.T) {
	since := time.Date(2026, 3, 1, 3, 12, 0, 0, time.UTC)
	for want, c := range map[string]struct {
		record    incidentlog.Record
		reachable bool
	}{
		"No incident in the last two days.":         {reachable: true},
		"No incident since 2026-03-01 03:12 UTC,":   {incidentlog.Record{Since: since}, true},
		"are unknown: its agent does not answer.\n": {incidentlog.Record{Error: "dial tcp: timeout"}, false},
		"are unknown: it is too old":                {incidentlog.Record{Error: "it is too old"}, true},
		"lose the newest incidents: read-only":      {incidentlog.Record{Unsaved: "read-only"}, true},
	} {
		l := fleet.State{Incidents: map[string]incidentlog.Record{"h1": c.record}}
		l.Inputs.View.Hosts = []membership.Host{{Name: "h1", Reachable: c.reachable}}

		var b strings.Builder
		Explain(l, "h1").Print(&b)
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &b)
		}
	}
}

// lastNight has a stalled disk and a lost quorum, each with an exit of K3s.
func lastNight() *incidentlog.Record {
	at := func(hour, minute, second int) time.Time {
		return time.Date(2026, 3, 2, hour, minute, second, 0, time.UTC)
	}
	exit := func(t time.Time) *incidentlog.Exits {
		return &incidentlog.Exits{Program: "K3s", Count: 1, First: t, Last: t, Error: "leaderelection lost"}
	}

	return &incidentlog.Record{List: []incidentlog.Incident{
		{From: at(3, 12, 4), To: at(3, 12, 16), Cause: "disk-stalls", Summary: "h1's disk stalls.", Evidence: "1 fsync took over 9 s.",
			Exits: exit(at(3, 12, 16))},
		{From: at(0, 41, 9), To: at(1, 6, 30), Cause: "no-quorum", Summary: "h1 has no quorum.",
			Evidence: "Its etcd had no leader. It did not reach h2 and h3.", Exits: exit(at(0, 41, 15))},
	}}
}
