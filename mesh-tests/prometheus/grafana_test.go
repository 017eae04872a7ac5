package prometheus

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// panel is one panel of a dashboard in deploy/grafana.
type panel struct {
	Title, Type string
	Targets     []struct {
		Expr    string
		Instant bool
	}
	FieldConfig struct {
		Defaults struct {
			Unit     string
			Mappings []any
		}
	}

	dashboard string
	whole     json.RawMessage
}

func (p panel) String() string { return p.dashboard + ": " + p.Title }

// readPanels reads the dashboards whose names match a pattern.
func readPanels(t *testing.T, pattern string) (all []panel) {
	t.Helper()
	files, err := filepath.Glob("../../deploy/grafana/" + pattern + ".json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no dashboard is called %s: %v", pattern, err)
	}
	for _, file := range files {
		var dashboard struct{ Panels []json.RawMessage }
		b, err := os.ReadFile(file)
		decode(t, b, err, &dashboard)
		for _, whole := range dashboard.Panels {
			p := panel{dashboard: strings.TrimSuffix(filepath.Base(file), ".json"), whole: whole}
			decode(t, whole, nil, &p)
			all = append(all, p)
		}
	}
	return all
}

// decode reads the JSON that a call has returned with err.
func decode(t *testing.T, b []byte, err error, into any) {
	t.Helper()
	if err == nil {
		err = json.Unmarshal(b, into)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// picture is what a panel shows at one time, as mesh-tests/tools/grafana/draw.js tells it.
type picture struct {
	// Columns are the columns of a table, the series of a chart, or the figures of a stat panel.
	Columns []column
	// Tables is how many a table panel has. The reader sees the first, and a menu with the others.
	Tables int

	panel panel
	// results has Prometheus's series for each of the panel's queries.
	results [][]json.RawMessage
}

type column struct {
	Name  string
	Cells []cell
}

// cell is one value. Number is "NaN" for a label, and may be "Infinity".
type cell struct{ Text, Colour, Number string }

// variables are what Grafana fills in.
var variables = strings.NewReplacer("$__rate_interval", "10s", "$host", "h1", "$fleet", attic)

// draw returns what the panels show to a reader whose time range is from..to. Stat panels and tables show only the
// end of the range. So they are drawn again for each step back, and come in the order of their times.
func draw(t *testing.T, s *server, panels []panel, from, to time.Time, step time.Duration) (pictures []picture) {
	t.Helper()
	for _, p := range panels {
		if !p.Targets[0].Instant {
			times := url.Values{"start": {stamp(from)}, "end": {stamp(to)}, "step": {"2"}}
			pictures = append(pictures, s.query(t, p, "/api/v1/query_range", times))
			continue
		}
		for back := to.Sub(from).Truncate(step); back >= 0; back -= step {
			pictures = append(pictures, s.query(t, p, "/api/v1/query", url.Values{"time": {stamp(to.Add(-back))}}))
		}
	}

	var input []map[string]any
	for _, p := range pictures {
		input = append(input, map[string]any{"panel": p.panel.whole, "results": p.results})
	}
	b, err := json.Marshal(input)
	if err != nil {
		t.Fatal(err)
	}
	node := exec.CommandContext(t.Context(), "node", "../tools/grafana/draw.js")
	node.Env = append(os.Environ(), "NODE_PATH="+grafanaModules(t))
	node.Stdin, node.Stderr = bytes.NewReader(b), t.Output()
	b, err = node.Output()
	decode(t, b, err, &pictures)
	return pictures
}

func grafanaModules(t *testing.T) string {
	t.Helper()
	modules := os.Getenv("SUFFRAGE_GRAFANA")
	if modules == "" {
		t.Skip("SUFFRAGE_GRAFANA names no folder; `make prometheus` fetches Grafana's library and runs this")
	}
	return modules
}

// query runs the queries of a panel.
func (s *server) query(t *testing.T, p panel, path string, times url.Values) picture {
	t.Helper()
	out := picture{panel: p}
	for _, target := range p.Targets {
		times.Set("query", variables.Replace(target.Expr))
		b, err := s.get(path, times)
		if err != nil {
			t.Fatalf("%s: %s: %v", p, target.Expr, err)
		}
		var answer struct{ Result []json.RawMessage }
		decode(t, b, nil, &answer)
		out.results = append(out.results, answer.Result)
	}
	return out
}

// checkReadable fails once for each flaw that a panel has in any of its pictures.
func checkReadable(t *testing.T, pictures []picture) {
	t.Helper()
	var all []string
	for _, p := range pictures {
		for _, flaw := range p.flaws() {
			all = append(all, fmt.Sprintf("%s: %s", p.panel, flaw))
		}
	}
	slices.Sort(all)
	for _, flaw := range slices.Compact(all) {
		t.Error(flaw)
	}
}

// rawName matches what Grafana calls a column or a series that nobody has named.
var rawName = regexp.MustCompile(`^(|Time|Value( #.)?)$|\{`)

// flaws lists what a reader could not understand.
func (p picture) flaws() (flaws []string) {
	if p.Tables > 1 {
		flaws = append(flaws, fmt.Sprintf("it falls into %d tables", p.Tables))
	}
	named := map[string]bool{}
	for _, c := range p.Columns {
		if rawName.MatchString(c.Name) || named[c.Name] {
			flaws = append(flaws, fmt.Sprintf("%q is no name, or stands twice", c.Name))
		}
		named[c.Name] = true
		for _, cell := range c.Cells {
			if flaw := p.panel.flawOf(cell); flaw != "" {
				flaws = append(flaws, flaw)
			}
		}
	}
	return flaws
}

func (p panel) flawOf(c cell) string {
	number, err := strconv.ParseFloat(c.Number, 64)
	defaults := p.FieldConfig.Defaults
	showsStates := defaults.Unit == "none" && len(defaults.Mappings) > 0
	switch {
	case err != nil || math.IsInf(number, 0):
		return fmt.Sprintf("%s reads %q, and is a gap in a chart", c.Number, c.Text)
	case strings.Contains(c.Text, "year"):
		return fmt.Sprintf("a time that is not set reads %q", c.Text)
	case showsStates && c.Text == c.Number:
		return fmt.Sprintf("the state %s has no word", c.Number)
	case !strings.HasPrefix(c.Colour, "#"):
		return fmt.Sprintf("Grafana's theme has no colour %q", c.Colour)
	}
	return ""
}

// checkAllQueriesAnswer fails for each query that has no series in any picture.
func checkAllQueriesAnswer(t *testing.T, pictures []picture) {
	t.Helper()
	series := map[string]int{}
	for _, p := range pictures {
		for i, result := range p.results {
			series[fmt.Sprintf("%s: %s", p.panel, p.panel.Targets[i].Expr)] += len(result)
		}
	}
	for query, n := range series {
		if n == 0 {
			t.Errorf("this query has no result: %s", query)
		}
	}
	t.Logf("%d queries, %d pictures", len(series), len(pictures))
}

// story returns what one column of a panel reads over time, without repetitions.
func story(pictures []picture, panel, name string) (texts []string) {
	for _, p := range pictures {
		for _, c := range p.Columns {
			if p.panel.String() != panel || c.Name != name {
				continue
			}
			for _, cell := range c.Cells {
				texts = append(texts, cell.Text)
			}
		}
	}
	return slices.Compact(texts)
}

// rows returns a table's head and rows, with " | " between the cells.
func (p picture) rows() []string {
	var rows [][]string
	for _, c := range p.Columns {
		if rows == nil {
			rows = make([][]string, 1+len(c.Cells))
		}
		rows[0] = append(rows[0], c.Name)
		for i, cell := range c.Cells {
			rows[1+i] = append(rows[1+i], cell.Text)
		}
	}
	var lines []string
	for _, row := range rows {
		lines = append(lines, strings.Join(row, " | "))
	}
	return lines
}
