package prometheus

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership"
	"suffrage/membership/kube"
)

// facts are what a view says of the fleet, by topic. A view has only the topics that it shows.
type facts map[string]string

// The topics. Lists are sorted, and spaces separate their items.
const (
	roles     = "roles"     // "h1:voter", also for the leader
	leader    = "leader"    // of etcd
	verdicts  = "verdicts"  // "h1:fit"
	canLose   = "can lose"  // a number
	fitVoters = "fit"       // a number
	silent    = "silent"    // the voters that do not answer
	plan      = "plan"      // "h3:h4"
	operation = "operation" // the same for the open one
	alerts    = "alerts"    // "critical:SuffrageNoTolerance", "warning:SuffrageVoterDown:h3"
)

// TestAllViewsAgree holds status, the web UI, the metrics, the alerts and the annotations against each other.
func TestAllViewsAgree(t *testing.T) {
	f := startAnnotatedFleet(t, func(f *fleet) {
		for _, h := range controllers {
			f.change(t, h, "controller", map[string]any{"soak": "20m"}) // the swap stays open until all views are read
		}
	})
	f.kubectl(t, "annotate", "node", "h5", kube.Eligible+"=false") // so the vote goes to h4

	sound := facts{
		roles: "h1:voter h2:voter h3:voter h4:standby h5:standby", verdicts: "h1:fit h2:fit h3:fit h4:fit h5:fit",
		canLose: "1", fitVoters: "3", silent: "", plan: "", operation: "", alerts: "",
	}
	f.agree(t, "a sound fleet", sound)

	const h3IsUnfit = "h1:fit h2:fit h3:unfit h4:fit h5:fit"
	thawMember, thawAgent := f.freeze(t, "member", "h3"), f.freeze(t, "agent", "h3")
	f.agree(t, "a dead voter", sound.with(facts{
		verdicts: h3IsUnfit, canLose: "0", fitVoters: "2", silent: "h3",
		alerts: "critical:SuffrageNoTolerance warning:SuffrageVoterDown:h3",
	}))
	thawMember()
	thawAgent()

	f.slowDisk(t, "h3")
	f.agree(t, "a slow voter", sound.with(facts{
		verdicts: h3IsUnfit, fitVoters: "2", plan: "h3:h4", alerts: "info:SuffragePlanWaits:h3:h4 warning:SuffrageVoterUnfit:h3",
	}))

	f.command(t, "mode", "active", "--yes")
	f.agree(t, "a swap", sound.with(facts{
		roles: "h1:voter h2:voter h3:voter h4:voter h5:standby", verdicts: h3IsUnfit, operation: "h3:h4",
		alerts: "warning:SuffrageOperationStuck:h3:h4 warning:SuffrageVoterUnfit:h3",
	}))

	for _, h := range controllers {
		f.change(t, h, "controller", map[string]any{"soak": "3s"})
	}
	f.restartControllers(t)
	f.agree(t, "after the swap", sound.with(facts{roles: "h1:voter h2:voter h3:standby h4:voter h5:standby", verdicts: h3IsUnfit}))
}

func (f facts) with(changes facts) facts {
	both := maps.Clone(f)
	maps.Copy(both, changes)
	return both
}

// agree waits until all views have the wanted facts in the same pass, and name the same leader.
func (f *annotatedFleet) agree(t *testing.T, situation string, want facts) {
	t.Helper()
	polltest.Every(t, 2*time.Second, patience, situation, func() error {
		status, statusErr := f.readStatus(t)
		page, pageErr := f.readWebUI(t)
		problems := []error{statusErr, pageErr}
		want := want.with(facts{leader: status[leader]})
		for view, got := range map[string]facts{
			"status": status, "the web UI": page, "Prometheus": f.readPrometheus(t), "the Nodes": f.readNodes(t),
		} {
			for topic, value := range got {
				if value != want[topic] {
					problems = append(problems, fmt.Errorf("%s: %s: %q, want %q", view, topic, value, want[topic]))
				}
			}
		}
		return errors.Join(problems...)
	})
	t.Logf("%s: all views agree", situation)
}

// report has the keys that the JSON of status and that of the web UI share.
type report struct {
	Quorum struct {
		CanLose int `json:"can_lose"`
		Silent  []struct{ Voter string }
	}
	Hosts []struct {
		Host, Name, Role string // the web UI has Name
		Verdict          struct{ Status string }
	}
	Decision membership.Decision
}

func (r report) facts() facts {
	roleOf, verdictOf := map[string]string{}, map[string]string{}
	for _, h := range r.Hosts {
		roleOf[h.Host+h.Name], verdictOf[h.Host+h.Name] = h.Role, h.Verdict.Status
	}
	var silentVoters []string
	for _, s := range r.Quorum.Silent {
		silentVoters = append(silentVoters, s.Voter)
	}
	found := roleFacts(listByHost(roleOf)).with(facts{
		verdicts: listByHost(verdictOf), canLose: fmt.Sprint(r.Quorum.CanLose), fitVoters: fmt.Sprint(r.Decision.FitVoters),
		silent: strings.Join(silentVoters, " "), plan: "", operation: "",
	})
	if p := r.Decision.Plan; p != nil {
		found[plan] = p.Out + ":" + p.In
	}
	if op := r.Decision.Operation; op != nil {
		found[operation] = op.Out + ":" + op.In
	}
	return found
}

func (f *annotatedFleet) readStatus(t *testing.T) (facts, error) {
	var r report
	out, err := f.once(t, "status", "-o", "json")
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	return r.facts(), err
}

func (f *annotatedFleet) readWebUI(t *testing.T) (facts, error) {
	answer, err := (&http.Client{Timeout: patience}).Get(f.webUI(t) + "/v1/fleet")
	if err != nil {
		return nil, err
	}
	var r report
	err = errors.Join(json.NewDecoder(answer.Body).Decode(&r), answer.Body.Close())
	return r.facts(), err
}

func (f *annotatedFleet) readPrometheus(t *testing.T) facts {
	// These are about the votes. The others are about one host's probes or clock, and TestFleet has them.
	const firing = `ALERTS{alertstate="firing",severity="critical"}` +
		` or ALERTS{alertstate="firing",alertname=~"Suffrage(Voter.*|PlanWaits|Operation.*|NoLeader|HostUnknown)"}`
	s := f.prometheus
	return roleFacts(s.list(t, "suffrage_host_role == 1", "host", "role")).with(facts{
		verdicts:  s.list(t, "suffrage_verdict == 1", "host", "verdict"),
		canLose:   s.number(t, "suffrage_tolerance"),
		fitVoters: s.number(t, "suffrage_voters_fit"),
		silent:    s.list(t, "suffrage_voter_up == 0", "host"),
		plan:      s.list(t, "suffrage_plan_age_seconds", "out", "in"),
		operation: s.list(t, "suffrage_operation_age_seconds", "out", "in"),
		alerts:    s.list(t, firing, "severity", "alertname", "host", "out", "in"),
	})
}

// readNodes takes the plan and the operation from h3, which all of them are about.
func (f *annotatedFleet) readNodes(t *testing.T) facts {
	hostsIn := func(text string) string {
		return strings.Join(regexp.MustCompile(`\bh\d\b`).FindAllString(text, 2), ":")
	}
	found := roleFacts(listByHost(f.annotations(t, kube.Role))).with(facts{
		verdicts: listByHost(f.annotations(t, kube.Verdict)), operation: hostsIn(f.annotations(t, kube.Operation)["h3"]), plan: "",
	})
	if decision := f.annotations(t, kube.Decision)["h3"]; strings.HasPrefix(decision, "would ") {
		found[plan] = hostsIn(decision)
	}
	return found
}

// roleFacts takes the leader out of a list of roles, because an election chooses it.
func roleFacts(list string) facts {
	return facts{
		roles:  strings.ReplaceAll(list, ":leader", ":voter"),
		leader: strings.Join(regexp.MustCompile(`\w+:leader`).FindAllString(list, -1), " "),
	}
}

func listByHost(values map[string]string) string {
	var items []string
	for _, host := range slices.Sorted(maps.Keys(values)) {
		items = append(items, host+":"+values[host])
	}
	return strings.Join(items, " ")
}
