package page_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"suffrage/internal/daemon/page/pagetest"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expected answers")

// moments are the parts of the text that depend on the time of the test.
var moments = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]+Z`)

// TestStates keeps the text above the picture in each of pagetest.States.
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
			if n.Data == "dt" || n.Data == "dd" || n.Data == "p" && n.Parent.Data == "main" {
				fmt.Fprintln(&got, moments.ReplaceAllString(textOf(n), "TIME"))
			}
			if n.Data == "svg" && n.Parent.Data == "section" {
				break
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

func TestMarginalVotersAreNotCalledFit(t *testing.T) {
	h, _ := handler(pagetest.Laptops)
	const want = "3 answer, 0 fit, 3 marginal, 2 must agree"
	if got := get(h, "GET", "127.0.0.1:7403", "/").Body.String(); !strings.Contains(got, want) {
		t.Errorf("no %q in\n%s", want, got)
	}
}
