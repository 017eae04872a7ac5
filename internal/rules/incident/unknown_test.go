package incident

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/rules/catalog"
)

// onlyWarnings are the logs in which K3s was ready, did not exit and was not slow. Nothing but their known line makes them an incident.
var onlyWarnings = []string{"the host runs out of memory", "the datastore's disk fails", "a full database"}

// withoutEachLine takes each known line out of its table in turn, and calls check meanwhile.
func withoutEachLine(check func(line string)) {
	for _, table := range []*[]knownLine{&jobLines, &unitLines, &etcdLines, &k3sLines, &kubeletLines, &usualErrors} {
		takeOutEach(table, func(l knownLine) { check(l.text) })
	}
	for i := range catalog.Table {
		takeOutEach(&catalog.Table[i].Errors, check)
		takeOutEach(&catalog.Table[i].DatastoreErrors, check)
	}

	for _, pattern := range []**regexp.Regexp{&oomLine, &ioErrorLine, &wakeLine, &lostLease} {
		known := *pattern
		*pattern = regexp.MustCompile(`^\b$`)
		check(known.String())
		*pattern = known
	}
}

func takeOutEach[Row any](table *[]Row, check func(Row)) {
	all := *table
	for i, row := range all {
		*table = slices.Delete(slices.Clone(all), i, i+1)
		check(row)
	}
	*table = all
}

func TestNoTroubleDependsOnAKnownLine(t *testing.T) {
	changed := 0
	withoutEachLine(func(line string) {
		for name, c := range logs {
			if c.want == "" || slices.Contains(onlyWarnings, name) {
				continue
			}

			past := read(Options{}, c.lines)
			if len(past.Incidents) == 0 {
				t.Errorf("without %q, the log %q shows no trouble", line, name)
				continue
			}

			got := describe(past)
			if got != c.want {
				changed++
			}
			if i := past.Incidents[0]; i.Cause == "" && !strings.Contains(got, `: "`) {
				t.Errorf("without %q, the log %q has neither a cause nor a quote: %s", line, name, got)
			}
		}
	})

	if changed == 0 {
		t.Error("no answer has changed, so the lines were not taken out")
	}
}
