package demo

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"suffrage/fitness"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// narrator tells people what happens: lines that stay, each with the seconds
// since the start, and on a terminal one line that is rewritten.
type narrator struct {
	start time.Time
	width func() int // of the terminal; 0 where there is none

	mu   sync.Mutex
	w    io.Writer
	live bool // a rewritten line stands on the screen
}

// columns is the width of what stays.
const columns = 80

// say prints a line that stays.
func (n *narrator) say(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clear()
	stamp := n.stamp() + " "
	indent := strings.Repeat(" ", len(stamp))
	for line := range strings.Lines(fmt.Sprintf(format, args...)) { // of a log there are several
		fmt.Fprintln(n.w, stamp+strings.TrimPrefix(text.Wrap(columns, line, indent), indent))
		stamp = indent
	}
}

// block prints text as it is, without a stamp.
func (n *narrator) block(said string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clear()
	fmt.Fprintln(n.w, strings.TrimRight(said, "\n"))
}

// status rewrites the live line; it prints nothing where there is no terminal.
func (n *narrator) status(said string) {
	width := n.width()
	if width < 20 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	said = n.stamp() + " " + said
	if utf8.RuneCountInString(said) >= width {
		said = string([]rune(said)[:width-1])
	}
	n.clear()
	fmt.Fprint(n.w, said)
	n.live = true
}

// done takes the live line away.
func (n *narrator) done() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.clear()
}

func (n *narrator) clear() {
	if n.live {
		fmt.Fprint(n.w, "\r\x1b[K")
		n.live = false
	}
}

func (n *narrator) stamp() string {
	return fmt.Sprintf("%+7.1fs", time.Since(n.start).Seconds())
}

// progress is the verdicts in one line: how far each has got towards having
// held for a whole window.
func progress(d membership.Decision) string {
	parts := make([]string, 0, len(d.Verdicts))
	for _, v := range d.Verdicts {
		p := fmt.Sprintf("%s %s", v.Host, v.Status)
		switch {
		case v.Status == fitness.StatusUnknown:
			p += fmt.Sprintf(" %d/%d", fewest(v), fitness.WindowSize)
		case v.Held < fitness.Whole && v.Status != fitness.Marginal:
			p += fmt.Sprintf(" %d/%d", v.Held, fitness.Whole)
		}
		parts = append(parts, p)
	}
	return strings.Join(parts, " · ") + " → " + string(d.Kind)
}

// fewest is the count of the emptiest window among a verdict's reasons.
func fewest(v fitness.Verdict) int {
	n := fitness.WindowSize
	for _, r := range v.Reasons {
		if r.Band == fitness.Unknown {
			n = min(n, r.Count)
		}
	}
	return n
}
