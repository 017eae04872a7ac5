package page_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"suffrage/internal/daemon/page"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/membership"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expected answers")

// TestStates keeps the answers and notices of the first page in each of pagetest.States.
func TestStates(t *testing.T) {
	var got strings.Builder
	for _, name := range slices.Sorted(maps.Keys(pagetest.States)) {
		h, _ := handler(pagetest.States[name])
		doc, err := html.Parse(get(h, "GET", "127.0.0.1:7403", "/").Body)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&got, "# %s\n", name)
		for n := range doc.Descendants() {
			if n.Data == "dt" || n.Data == "dd" || n.Data == "p" && n.Parent.Data == "main" || hasClass(n, "shared") || hasClass(n, "reasons") {
				fmt.Fprintln(&got, textOf(n))
			}
		}
		got.WriteString("\n")
	}
	const file = "testdata/states.txt"
	if *rewrite {
		if err := os.WriteFile(file, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(file); err != nil || string(want) != got.String() {
		t.Errorf("%s (%v): the web UI shows\n%s", file, err, &got)
	}
}

func TestPageNamesPodsOnFormerServers(t *testing.T) {
	h, _ := handler(pagetest.Fleet{FormerServers: fleet.FormerServers{{Host: "h4", Pods: "shop/db-0 (emptyDir)"}, {Host: "h5"}}})
	const want = "Former servers still run pods.</b> h4: shop/db-0 (emptyDir). Before you switch them off"
	if got := get(h, "GET", "127.0.0.1:7403", "/").Body.String(); !strings.Contains(got, want) {
		t.Errorf("the web UI shows:\n%s", got)
	}
}

// fixedState is a page.Source with one state.
type fixedState fleet.State

func (l fixedState) Look(context.Context) (fleet.State, error) { return fleet.State(l), nil }

func TestPageAdvisesBestUnlessItWouldBeRefused(t *testing.T) {
	for _, hasSkew := range []bool{false, true} {
		l := pagetest.Laptops.Look(time.Now())
		if hasSkew {
			l.Inputs.View.Members[1].Version = "3.7.99"
			l.Decision = membership.Decide(l.Inputs)
		}
		h := page.New(page.Options{Source: fixedState(l), History: &page.History{}, Host: "h1", Log: slog.New(slog.DiscardHandler)})
		got := get(h, "GET", "127.0.0.1:7403", "/").Body.String()
		advises, warns := strings.Contains(got, membership.BestCommand(l.Decision.Mode)), strings.Contains(got, "best would be refused")
		if !strings.Contains(got, "With placement best, the voters would be") || advises == hasSkew || warns != hasSkew {
			t.Errorf("version skew: %t; the web UI advises best: %t, and warns of it: %t\n%s", hasSkew, advises, warns, got)
		}
	}
}

// textOf returns the words in a node. It masks times, because they depend on the clock.
func textOf(n *html.Node) string {
	var words []string
	for d := range n.Descendants() {
		if d.Type == html.TextNode && d.Parent.Data == "time" {
			words = append(words, "TIME")
		} else if d.Type == html.TextNode {
			words = append(words, strings.Fields(d.Data)...)
		}
	}
	return strings.Join(words, " ")
}

func hasClass(n *html.Node, class string) bool {
	return slices.Contains(n.Attr, html.Attribute{Key: "class", Val: class})
}

func TestProblem(t *testing.T) {
	for want, f := range map[string]pagetest.Fleet{
		"None":                       {},
		"Not known yet":              {Young: true},
		"h5 is slowest":              {Slow: "h5"},
		"h3 is slowest":              {Slow: "h3", Delay: 0.2, K3s: true},
		"h1, h2 and h3 are slowest":  pagetest.Laptops,
		"h1, h2 and h3 are unfit":    {Hosts: 3, SlowDisks: true},
		"h2 is not answering":        {Slow: "h3", Down: "h2"},
		"Another cluster runs on h5": {OldCluster: "h5"},
	} {
		if got := model(f).Problem(); got.Title != want {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}

func TestWhatHostsShareStandsOnce(t *testing.T) {
	now := time.Now()
	l := pagetest.Laptops.Look(now)
	for i := range 3 {
		l.Inputs.View.Hosts[i].Facts.System.NeedsReboot = "libc6"
	}
	l.Decision = membership.Decide(l.Inputs)
	h := page.New(page.Options{Source: fixedSource{&l}, History: &page.History{}, Host: "h1", Log: slog.New(slog.DiscardHandler)})
	body := get(h, "GET", "localhost", "/").Body.String()
	for _, text := range []string{"needs a reboot", "The same holds for h2 and h3.", "(limit 250 ms for a new voter)", "h1, h2 and h3 are marginal"} {
		if n := strings.Count(body, text); n != 1 {
			t.Errorf("%q is there %d times", text, n)
		}
	}
}
