package page

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"suffrage/membership"
)

// The screens of a common phone, without the browser's own bars, and of a laptop.
const phoneWidth, phoneHeight, deskWidth, deskHeight = 390, 664, 1280, 720

// TestFleetThroughASwap compares the web UI with status before, during and after a real swap, and then reads the report.
func TestFleetThroughASwap(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "fleet")
	base, _ := demo(t, "--mode", "dry-run", "--slow", "h3=150ms", "--dir", dir)
	waitForPage(t, base)
	b := open(t, base, "/")
	w := &words{t: t, dir: dir, base: base, tab: b}

	w.agreesWithStatus("Suffrage would move h3's vote to ")
	b.until("#quorum", "▲ Healthy")
	b.eventually("the form preselects the planned swap", func() error {
		swap := js[[]string](b, `[...document.querySelectorAll("form.says select")].map((e) => e.value)`)
		if answer := b.text("#answer"); len(swap) != 2 || !strings.Contains(answer, "move "+swap[0]+"'s vote to "+swap[1]+".") {
			return fmt.Errorf("it has %q below %q", swap, answer)
		}
		return nil
	})
	b.showsAnswerFirst("before")

	w.command("mode", "active", "--yes")
	w.agreesWithStatus("Suffrage is moving h3's vote to ")
	b.until(".timeline", "soak")
	b.showsAnswerFirst("during")

	var done membership.Operation
	b.eventually("the swap has completed", func() error {
		m, err := model(base)
		if err != nil || len(m.Operations) == 0 || m.Operations[0].Outcome != membership.Completed {
			return errors.Join(err, errors.New(b.text("#answer")))
		}
		done = m.Operations[0]
		return nil
	})
	b.until(`tr[data-key="h-h3"]`, "standby")
	b.until(`tr[data-key="h-h3"]`, "✕ unfit")
	w.agreesWithStatus("A write takes ")
	if times := writeTimes.FindAllString(b.text("main"), -1); len(times) != 1 {
		t.Errorf("after the swap the page has these times for a write: %q", times)
	}
	b.showsAnswerFirst("after")

	checkReportOfSwap(open(t, base, "/report/day"), "h3 → "+done.In)
}

var (
	writeTimes = regexp.MustCompile(`(?i)writes? (takes?|took|would take|time:) [0-9.]+ .?s`)
	figures    = regexp.MustCompile(`[0-9.]+ (µs|ms|s|%)`)
)

// agreesWithStatus waits until both say something, and status has each paragraph of the web UI that says it, and its first
// line. Figures may differ, because each measures for itself.
func (w *words) agreesWithStatus(says string) {
	w.t.Helper()
	plain := func(s string) string {
		return strings.ToLower(figures.ReplaceAllString(strings.Join(strings.Fields(s), " "), "N"))
	}

	w.tab.eventually(fmt.Sprintf("the web UI and status say %q", says), func() error {
		shown := js[[]string](w.tab, `[...document.querySelectorAll("#quorum, #answer .item, #mode")].map((e) => e.innerText)`)
		status := exec.CommandContext(w.t.Context(), os.Getenv("SUFFRAGE_BIN"), "status", "--config", filepath.Join(w.dir, "h1", "suffrage.yaml"))
		printed, err := status.Output()
		if len(printed) == 0 || !strings.Contains(strings.Join(shown, " "), says) {
			return fmt.Errorf("the web UI says %q, and status %q, %w", shown, printed, err)
		}

		_, shown[0], _ = strings.Cut(shown[0], " ") // the glyph
		for i, paragraph := range shown {
			if (i == 0 || strings.Contains(paragraph, says)) && !strings.Contains(plain(string(printed)), plain(paragraph)) {
				return fmt.Errorf("%q is not in\n%s", paragraph, printed)
			}
		}
		return nil
	})
}

// showsAnswerFirst wants the headline and the worst trouble, with its steps, on the first screen of a phone and of a laptop.
func (b *tab) showsAnswerFirst(name string) {
	b.t.Helper()
	const end = `(document.querySelector("#answer .item") ?? document.querySelector("#answer")).getBoundingClientRect().bottom`
	for _, screen := range [][2]int64{{phoneWidth, phoneHeight}, {deskWidth, deskHeight}} {
		b.do(chromedp.EmulateViewport(screen[0], screen[1]))
		if below := js[float64](b, end+" - innerHeight"); below > 0 {
			b.t.Errorf("%s, %d wide: the answer ends %.0f pixels below the screen", name, screen[0], below)
		}
		b.picture(fmt.Sprint(name, "-", screen[0]))
	}
}

// chartFlaws lists the charts that lack the label of a move, need scrolling, or have texts that cover each other.
const chartFlaws = `((move) => [...document.querySelectorAll("svg.plot")].flatMap((chart) => {
  const name = chart.querySelector("title").textContent, out = [];
  const texts = [...chart.querySelectorAll("text")].map((e) => [e.textContent, e.getBoundingClientRect()]).filter(([, r]) => r.width > 0);
  if (!chart.querySelector("line.move") || !texts.some(([text]) => text === move)) out.push(name + " does not mark the move");
  for (const [text, r] of texts) {
    if (r.left < 0 || r.right > innerWidth) out.push(name + ": " + text + " is off the screen");
    for (const [other, q] of texts)
      if (q !== r && r.left < q.right && q.left < r.right && r.top + 2 < q.bottom && q.top + 2 < r.bottom)
        out.push(name + ": " + text + " covers " + other);
  }
  return out;
}))`

func checkReportOfSwap(b *tab, move string) {
	b.t.Helper()
	const longest = 5 * phoneHeight
	for _, screen := range [][2]int64{{phoneWidth, phoneHeight}, {deskWidth, deskHeight}} {
		b.do(chromedp.EmulateViewport(screen[0], screen[1]))
		b.picture(fmt.Sprint("report-", screen[0]))
		if height := js[int](b, `document.documentElement.scrollHeight`); height > longest {
			b.t.Errorf("%d wide, the report is %d pixels long", screen[0], height)
		}
		if !js[bool](b, `document.querySelector(".findings dd").getBoundingClientRect().bottom <= innerHeight`) {
			b.t.Errorf("%d wide, what Suffrage did is not on the first screen", screen[0])
		}

		js[bool](b, `document.querySelectorAll("details").forEach((e) => (e.open = true)); true`)
		if n := js[int](b, `document.querySelectorAll("svg.plot").length`); n < 10 {
			b.t.Errorf("the report has only %d charts", n)
		}
		for _, flaw := range js[[]string](b, fmt.Sprintf("%s(%q)", chartFlaws, move)) {
			b.t.Errorf("%d wide: %s", screen[0], flaw)
		}
		js[bool](b, `document.querySelectorAll("details").forEach((e) => (e.open = false)); true`)
	}
}
