package prometheus

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// The dashboards tell the story of a fleet: h3 gets slow and loses its vote. Then the agent of the voter h2 hangs.
func TestDashboardsThroughASwap(t *testing.T) {
	folder, suffrage, _ := programs(t)
	grafanaModules(t)
	began := time.Now()
	f := startFleet(t, suffrage)
	s := startServer(t, folder, f.targets(t))

	holds(t, s, "the swap is planned", `suffrage_plan_age_seconds{out="h3"} > 2`)
	f.command(t, "mode", "active", "--yes")
	holds(t, s, "the swap has completed", `suffrage_operations_recorded{outcome="completed"} == 1`,
		`suffrage_host_role{host="h3",role="standby"} == 1`)
	holds(t, s, "the new voters are measured", `count(suffrage_verdict{verdict="unknown"} == 0) == 5`)
	f.freeze(t, "agent", "h2")
	holds(t, s, "the pings to h2 are lost", `min_over_time(suffrage_rtt_p99_seconds{host="h1",peer="h2"}[5s]) == +Inf`)

	pictures := draw(t, s, readPanels(t, "*"), began, time.Now(), 2*time.Second)
	checkReadable(t, pictures)
	for _, want := range []struct {
		panel, column string
		reads         []string // in this order, among others
	}{
		{"fleet: Verdicts", "h3", []string{"fit", "unfit"}},
		{"fleet: Roles", "h3", []string{"voter", "standby"}},
		{"fleet: Decision", "decision", []string{"plan", "step"}},
		{"fleet: Agents and voters: up or down", "agent on h2", []string{"up", "down"}},
		{"fleet: Latency between hosts, as a share of the limit", "h1 → h2", []string{"10000%"}},
		{"host: Latency to each peer", "to h2", []string{"pings lost"}},
		{"host: Latency to each peer", "limit", []string{"100 ms"}},
		{"host: Last snapshot", "h1", []string{"none since the agent started"}},
		{"placement: Mode", "mode", []string{"dry-run", "active"}},
		{"placement: Planned swap or regrade", "h3", []string{"stays", "loses its vote", "stays"}},
		{"swaps: Steps of operations", "soak", []string{"·", "here", "·"}},
		{"swaps: Worst latency between voters", "p99", []string{"pings lost"}},
		{"swaps: Operations by outcome", "completed", []string{"0", "1"}},
	} {
		if got := story(pictures, want.panel, want.column); !hasInOrder(got, want.reads) {
			t.Errorf("%s: %s reads %q, want %q among it", want.panel, want.column, got, want.reads)
		}
	}

	rows := fleetsTable(t, s).rows()
	if len(rows) != 3 || !strings.HasPrefix(rows[1], "attic | yes | ") || !strings.HasPrefix(rows[2], "barn | yes | 1 | ") {
		t.Errorf("the table of all fleets is\n%s", strings.Join(rows, "\n"))
	}
}

func hasInOrder(texts, wanted []string) bool {
	for _, want := range wanted {
		i := slices.Index(texts, want)
		if i < 0 {
			return false
		}
		texts = texts[i+1:]
	}
	return true
}
