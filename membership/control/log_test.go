package control

import (
	"encoding/json"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/rules/event"
	"suffrage/membership"
)

// logOfADay returns a controller's log in JSON. After an hour h3 becomes unfit, and everything that has a line happens.
func logOfADay() string {
	var log strings.Builder
	l := &Loop{Log: slog.New(slog.NewJSONHandler(&log, nil))}
	NewMetrics(prometheus.NewRegistry(), l)
	began := time.Date(2027, 1, 5, 0, 0, 0, 0, time.UTC)
	for at := time.Duration(0); at < 24*time.Hour; at += time.Minute {
		in := membership.Inputs{Now: began.Add(at)}
		d := membership.Decision{At: in.Now, Kind: membership.Steady, Mode: membership.DryRun}
		d.Verdicts = []fitness.Verdict{{Host: "h3", Status: fitness.Fit}}
		if at >= time.Hour {
			in.View.Hosts = []membership.Host{{Name: "h4", Node: &membership.Node{MarkMistake: &membership.MarkMistake{Key: "suffrage.io/pin"}}}}
			d.Verdicts[0].Status = fitness.Unfit
			d.Kind, d.Plan = membership.Planned, &membership.Plan{Out: "h3", In: "h4", Why: "h3 is unfit"}
			d.Destination = &membership.Destination{Before: membership.WriteCost{Write: 0.4}, After: membership.WriteCost{Write: 0.002}}
			d.Leadership = &membership.Leadership{Move: &membership.LeaderMove{From: "h3", To: "h1", Before: fitness.Inf, After: 0.1}}
			d.Operation, d.Step = &membership.Operation{ID: "swap-1"}, &membership.Act{Verb: membership.Wait}
			d.Refusals = []membership.Refusal{
				{Code: membership.NotHeld, Subject: "h1", Since: in.Now}, {Code: membership.NotHeld, Subject: "h2", Since: in.Now},
			}
		}
		l.LogEvents(in, d)
	}
	l.logMarkChange(event.MarkChange{Host: "h4", Mark: "pinned", Source: event.Annotation})
	return log.String()
}

func TestLogHasTheLinesOfTheReference(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/log.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "## Stable lines")
	stable := map[string][]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z ]+)` \\| (`.*?`) \\|").FindAllStringSubmatch(table, -1) {
		stable[row[1]] = slices.Sorted(strings.SplitSeq("level, msg, time, "+strings.ReplaceAll(row[2], "`", ""), ", "))
	}

	count := map[string]int{}
	for line := range strings.Lines(logOfADay()) {
		var fields map[string]any
		if err := json.Unmarshal([]byte(line), &fields); err != nil || strings.Contains(line, "!ERROR") {
			t.Fatalf("%s: %v", line, err)
		}
		message := fields["msg"].(string)
		count[message]++
		keys := slices.Sorted(maps.Keys(fields))
		if want, isStable := stable[message]; isStable && !slices.Equal(keys, want) || strings.Count(line, `":`) != len(keys) {
			t.Errorf("%s has other keys than %v, or one twice", line, want)
		}
	}
	want := map[string]int{
		"verdict changed": 1, "decision changed": 2, "summary": 22, "plan": 23, "leader move": 23, "step": 23, "refusal": 46, "mark mistaken": 46,
		"mark changed": 1,
	}
	if len(stable) != len(want) {
		t.Errorf("the reference has %v", stable)
	}
	for message := range stable {
		if count[message] != want[message] {
			t.Errorf("a day has %d lines %q, want %d", count[message], message, want[message])
		}
	}
}

func TestGuideFindsThePlansOfADay(t *testing.T) {
	jq, err := exec.LookPath("jq")
	if err != nil {
		t.Skip("SKIPPED: it needs jq")
	}
	page, err := os.ReadFile("../../docs/3-activate/observability.md")
	command := regexp.MustCompile(`jq (-\w+) '(.*)'`).FindSubmatch(page)
	if command == nil {
		t.Fatalf("the guide has no command (%v)", err)
	}
	run := exec.CommandContext(t.Context(), jq, string(command[1]), string(command[2]))
	run.Stdin = strings.NewReader("Started suffrage-controller.service.\n" + logOfADay())
	out, err := run.CombinedOutput()
	const plan = `"out":"h3","in":"h4","write_now_seconds":0.4,"write_then_seconds":0.002,"reason":"h3 is unfit"}`
	if err != nil || strings.Count(string(out), plan) != 23 || strings.Count(string(out), "\n") != 23 {
		t.Errorf("%v:\n%s", err, out)
	}
}

// The owner corrects a misspelt pin. The refusal stays, but its logged advice would set the pin again.
func TestLogFollowsTheAdviceForAPin(t *testing.T) {
	var log strings.Builder
	l := &Loop{Log: slog.New(slog.NewTextHandler(&log, nil))}
	NewMetrics(prometheus.NewRegistry(), l)
	began := time.Date(2027, 1, 5, 0, 0, 0, 0, time.UTC)
	for round, next := range []string{"correct-it", "correct-it", "remove-it", "remove-it"} {
		in := membership.Inputs{Now: began.Add(time.Duration(round) * time.Second)}
		l.LogEvents(in, membership.Decision{At: in.Now, Kind: membership.Refused,
			Refusals: []membership.Refusal{{Code: membership.Pinned, Subject: "h3", Next: next}}})
	}
	if strings.Count(log.String(), "correct-it") != 1 || strings.Count(log.String(), "remove-it") != 1 {
		t.Errorf("want each advice once:\n%s", &log)
	}
}
