package prometheus

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const columns = "Quorum | Voters it can lose | Plan | Write time | Age of the proven backup"

func TestAllFleetsDashboard(t *testing.T) {
	folder, _, _ := programs(t)
	const writes = `suffrage_host_role{host="h1",role="leader"} 1
suffrage_host_role{host="h2",role="leader"} 0
suffrage_leader_write_seconds{host="h1",bound="least"} 0.25
suffrage_leader_write_seconds{host="h1",bound="most"} 0.5
suffrage_leader_write_seconds{host="h2",bound="most"} 2
`
	proven := fmt.Sprint("suffrage_backup_proven_timestamp_seconds ", time.Now().Add(-100*time.Hour).Unix())
	const unproven = "suffrage_backup_proven_timestamp_seconds 0"
	s := startServer(t, folder, map[string][]target{
		"suffrage-agent": {{madeUp(t, proven), "h1", attic}, {madeUp(t, unproven), "h2", attic}, {madeUp(t, unproven), "b1", barn}, {freeAddress(t), "c1", "cellar"}},
		"suffrage-controller": {
			{madeUp(t, writes+"suffrage_tolerance 1\nsuffrage_decision{kind=\"steady\"} 0\nsuffrage_decision{kind=\"plan\"} 1"), "", attic},
			{madeUp(t, "suffrage_voter_up{host=\"s1\"} 1"), "", "shed"}}, // its members are not scraped
		"suffrage-member": {
			{madeUp(t, "etcd_server_has_leader 1"), "h1", attic},
			{madeUp(t, "etcd_server_has_leader 0"), "b1", barn},
			{madeUp(t, "etcd_server_has_leader 1\netcd_server_is_learner 1"), "b2", barn}},
		"suffrage-address": {{madeUp(t, ""), "h1", attic}},
	})
	checkFleets(t, s, "fleet | "+columns,
		"attic | yes | 1 | plan | 500 ms | 4.17 days",
		"barn | lost | unknown | unknown | unknown | none",
		"cellar | unknown | unknown | unknown | unknown | unknown",
		"shed | yes | unknown | unknown | unknown | unknown")
}

// Without a quorum no controller leads, so most queries of the table have no result for any fleet.
func TestAllFleetsDashboardWithoutAController(t *testing.T) {
	folder, _, _ := programs(t)
	s := startServer(t, folder, map[string][]target{
		"suffrage-agent":      {{madeUp(t, "suffrage_backup_proven_timestamp_seconds 0"), "h1", attic}},
		"suffrage-controller": {{madeUp(t, "suffrage_leading 0"), "", attic}},
		"suffrage-member":     {{madeUp(t, "etcd_server_has_leader 0"), "h1", attic}},
		"suffrage-address":    {{madeUp(t, ""), "h1", attic}},
	})
	checkFleets(t, s, "fleet | "+columns, "attic | lost | unknown | unknown | unknown | none")
}

// The targets of kube-prometheus-stack have no label fleet.
func TestAllFleetsDashboardWithoutAName(t *testing.T) {
	folder, _, _ := programs(t)
	s := startServer(t, folder, map[string][]target{
		"suffrage-agent":      {{madeUp(t, "suffrage_backup_proven_timestamp_seconds 0"), "h1", ""}},
		"suffrage-controller": {{madeUp(t, "suffrage_tolerance 1\nsuffrage_decision{kind=\"steady\"} 1"), "", ""}},
		"suffrage-member":     {{madeUp(t, "etcd_server_has_leader 1"), "h1", ""}},
		"suffrage-address":    {{madeUp(t, ""), "h1", ""}},
	})
	checkFleets(t, s, columns, "yes | 1 | steady | unknown | none")
}

// checkFleets compares the table of all fleets with its head and rows, once Prometheus has scraped each target.
func checkFleets(t *testing.T, s *server, want ...string) {
	t.Helper()
	holds(t, s, "each target is scraped", `min(count_over_time(up[1m])) > 2`)
	if got := fleetsTable(t, s).rows(); !slices.Equal(got, want) {
		t.Errorf("the table is\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// fleetsTable draws the table of all fleets as it is now.
func fleetsTable(t *testing.T, s *server) picture {
	t.Helper()
	now := time.Now()
	pictures := draw(t, s, readPanels(t, "fleets"), now, now, time.Second)
	checkReadable(t, pictures)
	return pictures[0]
}
