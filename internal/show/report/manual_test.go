package report

import (
	"bytes"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
	"suffrage/membership/control"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the report in the manual")

// laptopsReport is that of a made-up day and a half. Three laptops vote, and are slower in the evening. Three wired
// hosts stand by. Real decisions go through a real timeline, on h1, h2 and h3 in turn. h3 is asleep at the end.
func laptopsReport(t *testing.T) Report {
	begin := time.Date(2026, 11, 2, 0, 0, 0, 0, time.UTC)
	decide := func(delay float64) (membership.Inputs, membership.Decision) {
		in := pagetest.Fleet{Hosts: 6, Laptops: delay}.Look(begin).Inputs
		return in, membership.Decide(in)
	}
	calm, steady := decide(0.01)
	evening, busy := decide(0.014)
	root := t.TempDir()
	timelines := map[string]*control.Timeline{}
	const length = 36 * time.Hour
	for at := time.Duration(0); at <= length; at += minute {
		in, d, host := calm, steady, "h1"
		if hour := int(at.Hours()) % 24; hour >= 18 && hour < 23 {
			in, d = evening, busy
		}
		if at > 12*time.Hour {
			host = "h2"
		} else if at > 10*time.Hour && at < 12*time.Hour {
			host = "h3"
		}
		if timelines[host] == nil {
			timelines[host] = &control.Timeline{Dir: filepath.Join(root, host), MaxBytes: 1 << 30}
		}
		in.Now = begin.Add(at)
		if err := timelines[host].Note(in, d); err != nil {
			t.Fatal(err)
		}
	}
	others := agents{"h2": {}, "h4": {}, "h5": {}, "h6": {}}
	files, _ := filepath.Glob(filepath.Join(root, "h2", "*"))
	for _, file := range files {
		others["h2"][filepath.Base(file)] = must(os.ReadFile(file))
	}
	r, err := Query{From: begin, To: begin.Add(length), Log: io.Discard}.Collect(t.Context(),
		Fleet{Host: "h1", Dir: filepath.Join(root, "h1"), Hosts: strings.Fields("h1 h2 h3 h4 h5 h6"), Agents: others, Timeout: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// The manual shows a whole report. -rewrite writes it anew.
func TestReportInTheManual(t *testing.T) {
	const path, opens = "../../../docs/3-activate/report.md", "```text\n"
	r := laptopsReport(t)
	var text, html bytes.Buffer
	if err := r.Text(&text); err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(must(os.ReadFile(path))), opens)
	shown, after, _ := strings.Cut(rest, "```")
	if *rewrite {
		if err := os.WriteFile(path, []byte(before+opens+text.String()+"```"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(shown, text.String()); diff != "" {
		t.Errorf("run go test ./internal/show/report -rewrite (-manual +program):\n%s", diff)
	}
	if err := monthReport().Text(&text); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(text.String()) {
		if utf8.RuneCountInString(line) > width+1 {
			t.Errorf("wider than a terminal: %s", line)
		}
	}

	if err := r.HTML(&html); err != nil {
		t.Fatal(err)
	}
	rest = html.String()
	for _, want := range []string{
		"Yes, with placement best.", "with the actual voters</li>", "with placement best</li>", "trouble over time", "<table>",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("the page lacks %q, or has it too early", want)
		}
	}
	if *keep != "" {
		if err := os.WriteFile(*keep+".laptops.html", html.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
