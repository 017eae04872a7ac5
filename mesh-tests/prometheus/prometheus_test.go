package prometheus

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
)

// programs gives the folder of prometheus and promtool, suffrage, and suffrage with a clock
// that can be set.
func programs(t *testing.T) (folder, suffrage, clock string) {
	t.Helper()
	folder, suffrage, clock = os.Getenv("SUFFRAGE_PROMETHEUS"), os.Getenv("SUFFRAGE_BIN"), os.Getenv("SUFFRAGE_CLOCK_BIN")
	if folder == "" || suffrage == "" || clock == "" {
		t.Skip("SUFFRAGE_PROMETHEUS, SUFFRAGE_BIN and SUFFRAGE_CLOCK_BIN name no programs; `make prometheus` fetches and builds them and runs this")
	}
	return folder, suffrage, clock
}

func TestPromtool(t *testing.T) {
	folder, _, _ := programs(t)
	for _, args := range [][]string{
		{"check", "config", "prometheus.yml"}, // with its rules
		{"test", "rules", "suffrage.rules.test.yml"},
	} {
		c := exec.Command(filepath.Join(folder, "promtool"), args...)
		c.Dir = deployed
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

func TestFleet(t *testing.T) {
	folder, suffrage, clock := programs(t)
	grafanaModules(t)
	f := startFleet(t, suffrage)
	s := startServer(t, folder, f.targets(t))
	// Snapshots are saved at a minute: the first one is waited for while there is other work.
	holds(t, s, "all agents and controllers answer", `count(suffrage_agent_up == 1) == 5`, `count(up{job="suffrage-controller"} == 1) >= 2`)
	// Before the first scrape, the rules know of no controller.
	holds(t, s, "the rules know the controllers", `suffrage_leading{fleet="`+attic+`"} == 1`, `absent(ALERTS{alertname="SuffrageNoLeader",fleet=""})`)
	began := time.Now()
	restore := f.spoilSnapshots(t)
	// A whole window of every host, as the leading controller sees it.
	holds(t, s, "all that the panels ask for is measured", `count(suffrage_agent_up == 1) == 5`,
		`count(suffrage_memory_available_min_bytes) == 5`,
		`count by (host) (suffrage_rtt_p99_seconds{host="h1"}) == 4`, `suffrage_agent_wal_fsync_p99_seconds{host="h1"}`,
		`sum(increase(suffrage_decision_changes_total[1h])) > 0`)

	hostFaults(t, f, s, clock)
	fires(t, s, "SuffrageSnapshotFailed", "host", "h1")
	fires(t, s, "SuffrageBackupUnproven", "severity", "warning")
	restore() // a swap saves one too
	controllerFaults(t, f, s, clock)
	seen(t, s, began)

	pictures := draw(t, s, readPanels(t, "*"), began, time.Now(), 4*time.Second)
	checkAllQueriesAnswer(t, pictures)
	checkReadable(t, pictures)
}

// guideQueries returns the queries of the guide. A threshold is left out, because the fleet's disks are sound.
func guideQueries(t *testing.T) (queries []string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/3-activate/observability.md")
	for _, m := range regexp.MustCompile("(?m)\\? \\| `(.*?)( > 1)?` \\|$").FindAllSubmatch(page, -1) {
		queries = append(queries, string(m[1]))
	}
	if len(queries) != 5 {
		t.Fatalf("the guide has the queries %q (%v)", queries, err)
	}
	return queries
}

// hostFaults are those of voters and agents, one after the other: each alert has to fire,
// and say what it should. Those of agents come last, so that the voters are long well again
// when a swap is to begin.
func hostFaults(t *testing.T, f *fleet, s *server, clock string) {
	t.Helper()
	fires(t, s, "SuffrageVoterUnfit", "host", "h3")
	fires(t, s, "SuffragePlanWaits", "out", "h3")
	holds(t, s, "the metrics show the whole way", `suffrage_destination_swaps{placement="limits"} == 1`,
		`count(suffrage_destination_voter{placement="limits", host!="h3"}) == 3`, `count(suffrage_destination_write_seconds{placement="limits"}) == 4`)
	holds(t, s, "the guide's queries answer", guideQueries(t)...)
	holds(t, s, "a slow voter still counts", `suffrage_tolerance{fleet="`+attic+`"} == 1`, `absent(ALERTS{alertname="SuffrageNoTolerance"})`)
	fires(t, s, "SuffrageAddressGone", "severity", "critical")
	fires(t, s, "SuffrageAddressTaken", "severity", "warning")

	// h2 votes from the start, and is no part of the demo's swap.
	f.freeze(t, "member", "h2")
	fires(t, s, "SuffrageVoterDown", "host", "h2")
	fires(t, s, "SuffrageNoTolerance", "severity", "critical")
	fires(t, s, "SuffrageProbeFails", "host", "h2")
	fires(t, s, "SuffrageRefusalWaits", "subject", "h2")
	// It is killed, comes back with another election timeout than the others have, and then with
	// theirs.
	restore := f.change(t, "h2", "member", map[string]any{"election_timeout": "1100ms", "quota": 16 << 20})
	f.kill(t, "member", "h2")
	fires(t, s, "SuffrageTimeoutsDiffer", "severity", "warning")
	// It has little room for its database, too.
	client := f.client(t)
	membertest.Fill(t, client)
	fires(t, s, "SuffrageDatabaseFills", "host", "h2")
	fires(t, s, "SuffrageWritesFail", "subject", "NOSPACE")
	membertest.Empty(t, client)
	quiet(t, s, "SuffrageWritesFail", "")
	restore()
	f.kill(t, "member", "h2")
	holds(t, s, "h2 votes with the timeout of the others", `count(suffrage_member_election_timeout_seconds == 1) == 3`, `count(suffrage_voter_up == 1) == 3`)
	quiet(t, s, "SuffrageTimeoutsDiffer", "")
	quiet(t, s, "SuffrageVoterDown", "h2")

	// A value in its database changes, and changes back. A voter that was away is compared at once.
	const sound, wrong = "a sound value", "a wrong value"
	eventually(t, patience, "the value is written", func() error { // Suffrage would copy a damaged value of its own keys
		_, err := client.Put(t.Context(), "/damaged", sound)
		return err
	})
	for _, now := range [][2]string{{sound, wrong}, {wrong, sound}} {
		holds(t, s, "h2 is back, so that its next absence shows", `count(suffrage_voter_up == 1) == 3`)
		membertest.Damage(t, filepath.Join(f.dir, "h2", "data", "etcd"), now[0], now[1])
		thaw := f.freeze(t, "member", "h2")
		holds(t, s, "h2 is away", `suffrage_voter_up{host="h2"} == 0`)
		thaw()
		if now[1] == wrong {
			fires(t, s, "SuffrageDataDiffers", "subject", "h2")
		}
	}
	quiet(t, s, "SuffrageDataDiffers", "")

	// An agent that takes a sample twice a second has no full window for fifty seconds, and
	// remembers for twelve that it was late.
	restore = f.change(t, "h5", "agent", map[string]any{"period": "500ms"})
	f.runAgent(t, "h5", f.program)
	fires(t, s, "SuffrageHostUnknown", "host", "h5")
	restore()
	thaw := f.freeze(t, "agent", "h5")
	fires(t, s, "SuffrageAgentDown", "host", "h5")
	thaw()
	fires(t, s, "SuffrageAgentLate", "host", "h5")
	quiet(t, s, "SuffrageAgentDown", "h5")
	f.runAgent(t, "h5", "env", "SUFFRAGE_LAB_CLOCK=3600", clock)
	fires(t, s, "SuffrageClockOff", "host", "h5")
	// The disk that it sees has 64 MiB, and its certificate ends within a day; that of a voter
	// has ended an hour ago.
	f.certificate(t, "h5", "23h", f.program)
	f.runAgent(t, "h5", "unshare", "--map-root-user", "--mount", "sh", "-c", `mkdir -p "$0" && mount -t tmpfs -o size=64m suffrage-lab "$0" && exec "$@"`,
		filepath.Join(f.dir, "h5", "data", "etcd"), f.program)
	fires(t, s, "SuffrageExpiresSoon", "host", "h5")
	fires(t, s, "SuffrageDiskFills", "host", "h5")
	restore = f.certificate(t, "h3", "1h", "env", "SUFFRAGE_LAB_CLOCK=-7200", clock)
	fires(t, s, "SuffrageExpired", "host", "h3")
	restore()
	for _, h := range hosts {
		quiet(t, s, "SuffrageClockOff", h)
	}
}

// controllerFaults are those of decisions, and of what is done about them.
func controllerFaults(t *testing.T, f *fleet, s *server, clock string) {
	t.Helper()
	// A pin changes the decision, and there is no place to write down why. With a member
	// away another controller may lead, which has a place of its own.
	restore := f.fillDecisions(t)
	f.command(t, "host", "pin", "h3", "--reason", "to see a record lost")
	fires(t, s, "SuffrageRecordsLost", "severity", "warning")
	restore()

	f.command(t, "host", "unpin", "h3")

	// The clock of the one that leads is an hour behind, so its last round seems old.
	thawFirst, thawSecond := f.freeze(t, "controller", "h1"), f.freeze(t, "controller", "h2")
	run(t, filepath.Join(t.TempDir(), "log"), "env", "SUFFRAGE_LAB_CLOCK=-3600", clock, "controller", "--config", f.settings("h5"))
	fires(t, s, "SuffrageControllerHangs", "severity", "warning")
	f.kill(t, "controller", "h5")
	thawFirst()
	thawSecond()
	quiet(t, s, "SuffrageControllerHangs", "")

	// A swap that cannot go on, since the agent of the voter that is to go is away; and
	// that the owner then ends.
	f.command(t, "mode", "active", "--yes")
	var ops []struct {
		ID, Out string
		Open    bool
	}
	eventually(t, patience, "the swap begins", func() error {
		said := f.command(t, "operations", "list", "-o", "json")
		if err := json.Unmarshal([]byte(said), &ops); err != nil || len(ops) == 0 || !ops[0].Open || ops[0].Out != "h3" {
			return fmt.Errorf("%v: %s", err, said)
		}
		return nil
	})
	thaw := f.freeze(t, "agent", "h3")
	fires(t, s, "SuffrageOperationStuck", "out", "h3")
	if _, err := f.once(t, "operations", "stop", ops[0].ID, "--yes", "--reason", "it waits for h3"); err != nil {
		t.Log("it has turned back by itself:", err)
	}
	fires(t, s, "SuffrageOperationFailed", "out", "h3")
	thaw()
	fires(t, s, "SuffrageDecisionSwings", "severity", "warning")

	var thaws []func()
	for _, h := range []string{"h1", "h2"} {
		thaws = append(thaws, f.freeze(t, "controller", h))
	}
	fires(t, s, "SuffrageNoLeader", "severity", "warning")
	for _, h := range []string{"h1", "h2"} { // two voters of three
		thaws = append(thaws, f.freeze(t, "member", h))
	}
	fires(t, s, "SuffrageNoQuorum", "severity", "critical")
	for _, thaw := range thaws {
		thaw()
	}
}

// holds waits until each expression has a result.
func holds(t *testing.T, s *server, what string, exprs ...string) {
	t.Helper()
	eventually(t, patience, what, func() error {
		for _, expr := range exprs {
			if n, err := s.series(expr, time.Now(), time.Now()); err != nil || n == 0 {
				return fmt.Errorf("%s: %d series, %v", expr, n, err)
			}
		}
		return nil
	})
}

// fires waits for an alert with that label, and looks at what it says. Some last for
// seconds only, so that one that has come and gone will do.
func fires(t *testing.T, s *server, name, label, value string) {
	t.Helper()
	began := time.Now()
	eventually(t, patience, fmt.Sprintf("%s fires with the %s %s", name, label, value), func() error {
		all, err := s.alerts()
		if err != nil {
			return err
		}
		var others []string
		for _, a := range all {
			if a.Labels["alertname"] != name || a.Labels[label] != value || a.Labels["fleet"] != attic || a.State != "firing" {
				others = append(others, a.Labels["alertname"]+" "+a.State)
				continue
			}
			if !a.saysWhose() || !strings.HasSuffix(a.Annotations["runbook_url"], "/"+name+".md") || a.Labels["severity"] == "" {
				t.Errorf("%s fires and says %v with %v", name, a.Annotations, a.Labels)
			}
			t.Logf("%s: %s: %s", a.Labels["severity"], name, a.Annotations["summary"])
			return nil
		}
		if n, err := s.series(fmt.Sprintf(`ALERTS{alertname=%q,%s=%q,fleet=%q,alertstate="firing"}`, name, label, value, attic), began, time.Now()); err == nil && n > 0 {
			t.Logf("%s with the %s %s came and went", name, label, value)
			return nil
		}
		return fmt.Errorf("there are %s", strings.Join(others, ", "))
	})
}

// quiet waits until an alert about a host is gone.
func quiet(t *testing.T, s *server, name, host string) {
	t.Helper()
	eventually(t, patience, name+" for "+host+" goes", func() error {
		all, err := s.alerts()
		if err != nil {
			return err
		}
		for _, a := range all {
			if a.Labels["alertname"] == name && a.Labels["host"] == host {
				return fmt.Errorf("it is %s: %s", a.State, a.Annotations["summary"])
			}
		}
		return nil
	})
}

// seen wants every alert of the rules to have fired, and docs/3-activate/observability.md to name it.
func seen(t *testing.T, s *server, began time.Time) {
	t.Helper()
	// A second more: what has only just fired lies behind the last whole step.
	b, err := s.get("/api/v1/query_range", map[string][]string{"query": {`count by (alertname, host, fleet) (ALERTS{alertstate="firing"})`},
		"start": {stamp(began)}, "end": {stamp(time.Now().Add(time.Second))}, "step": {"1"}})
	if err != nil {
		t.Fatal(err)
	}
	var d struct {
		Result []struct {
			Metric map[string]string
			Values []any
		}
	}
	if err := json.Unmarshal(b, &d); err != nil {
		t.Fatal(err)
	}
	fired := map[string]bool{}
	for _, r := range d.Result {
		fired[r.Metric["alertname"]] = true
		if r.Metric["fleet"] != attic {
			t.Errorf("%s fired for the fleet %q, which is well", r.Metric["alertname"], r.Metric["fleet"])
		}
		t.Logf("%s %s fired for %d s", r.Metric["alertname"], r.Metric["host"], len(r.Values))
	}
	rules, err := os.ReadFile(deployed + "suffrage.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/3-activate/observability.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		if !fired[m[1]] {
			t.Errorf("%s has not fired", m[1])
		}
		if !strings.Contains(string(page), "`"+m[1]+"`") {
			t.Errorf("docs/3-activate/observability.md does not name %s", m[1])
		}
	}
}
