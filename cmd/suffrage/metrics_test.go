package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/version"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/backup"
	"suffrage/internal/service/endpoint"
	"suffrage/internal/service/virtualip/hold"
	"suffrage/membership/control"
	"suffrage/snapshots"
)

// docs/reference/metrics.md has the metrics, labels and texts of the code:
// go test ./cmd/suffrage -run TestMetricsPage -rewrite
// The dashboards and the alert rules are checked against the page.
func TestMetricsPage(t *testing.T) {
	var b strings.Builder
	b.WriteString(metricsIntro)
	n := 0
	section := func(heading string, register func(*names) error) {
		found := names{rows: map[string]string{}}
		if err := register(&found); err != nil {
			t.Fatal(err)
		}
		n += len(found.rows)
		fmt.Fprintf(&b, "\n## %s\n\n| metric | labels | what it is, and what to do |\n| --- | --- | --- |\n", heading)
		for _, name := range slices.Sorted(maps.Keys(found.rows)) {
			fmt.Fprintf(&b, "| `%s` | %s |\n", name, found.rows[name])
		}
	}
	section("Agent, controller and virtual IP", func(r *names) error { return r.Register(version.Build{}.Metric()) })
	section("Controller", func(r *names) error {
		control.NewMetrics(r, &control.Loop{})
		return nil
	})
	section("Agent", func(r *names) error {
		for _, d := range agent.Described() {
			r.take(d)
		}
		return nil
	})
	section("Scheduled snapshots", func(r *names) error {
		_, err := snapshots.NewMetrics(r)
		return errors.Join(err, backup.RegisterMetrics(r, nil))
	})
	section("Datastore endpoint", func(r *names) error {
		_, err := endpoint.NewMetrics(r)
		return err
	})
	section("Address", func(r *names) error {
		_, err := hold.NewMetrics(r)
		return err
	})
	section("Member", func(r *names) error {
		// etcd serves the default registry; what a member adds stands in one file.
		for _, m := range regexp.MustCompile(`"(suffrage_member_\w+)",\s+"([^"]+)"(?:,\s+\[\]string\{([^}]+)\})?`).FindAllStringSubmatch(contentOf(t, "../../internal/datastore/member/metrics.go"), -1) {
			r.rows[m[1]] = strings.ReplaceAll(m[3], `"`, "") + " | " + m[2]
		}
		return nil
	})
	if n < 60 {
		t.Fatalf("only %d metrics found", n)
	}

	const file = "../../docs/reference/metrics.md"
	if *rewrite {
		if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != b.String() {
		t.Errorf("%s is not what the code says (%v): go test ./cmd/suffrage -run TestMetricsPage -rewrite", file, err)
	}
}

const metricsIntro = `# Metrics

<!-- Written by go test ./cmd/suffrage -run TestMetricsPage -rewrite; change the code, not this page. -->

| who | setting | default | with ` + "`agent.expose_metrics`" + `, on port 7407 |
| --- | --- | --- | --- |
| agents | ` + "`agent.metrics`" + ` | 127.0.0.1:7401 | /metrics/agent |
| controllers | ` + "`controller.metrics`" + ` | 127.0.0.1:7402 | /metrics/controller |
| hosts that may have the [virtual IP](../6-other/address.md) | ` + "`address.metrics`" + ` | 127.0.0.1:7405 | /metrics/address |
| members (etcd's own metrics, and two more) | ` + "`member.metrics`" + ` | http://127.0.0.1:2381 | /metrics/member |

Metrics are at ` + "`/metrics`" + `, in plain HTTP. Agents and controllers also have ` + "`/livez`, `/readyz`" + `, and the usual ` + "`go_*`" + ` and
` + "`process_*`" + ` metrics. ` + "`/livez`" + ` fails when a restart would help. ` + "`/readyz`" + ` of a controller fails while another one leads, and
such a controller has only the metrics ` + "`suffrage_leading` and `suffrage_election_blocked`" + ` of its own. Those of scheduled snapshots
and of the [datastore endpoint](../6-other/endpoint.md) are 0 while there is none. An agent's p99, median or extreme is over the newest 100
samples. For dashboards and alerts see [observability.md](../3-activate/observability.md).
`

// names is a registry that only learns what the metrics are called, their labels and
// their texts.
type names struct {
	prometheus.Registerer
	rows map[string]string
}

var description = regexp.MustCompile(`fqName: "(\w+)", help: ("(?:[^"\\]|\\.)*"), .* variableLabels: \{(.*)\}\}$`)

func (n *names) take(d *prometheus.Desc) {
	if m := description.FindStringSubmatch(d.String()); m != nil {
		help, err := strconv.Unquote(m[2])
		if err != nil {
			panic(err)
		}
		help = regexp.MustCompile(`docs/([\w/-]+\.md)`).ReplaceAllString(help, "[$1](../$1)")
		n.rows[m[1]] = strings.ReplaceAll(m[3], ",", ", ") + " | " + help
	}
}

func (n *names) Register(c prometheus.Collector) error {
	ch := make(chan *prometheus.Desc)
	go func() {
		c.Describe(ch)
		close(ch)
	}()
	for d := range ch {
		n.take(d)
	}
	return nil
}

func (n *names) MustRegister(cs ...prometheus.Collector) {
	for _, c := range cs {
		_ = n.Register(c) // it never fails
	}
}
