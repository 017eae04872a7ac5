// Package view has the JSON types and the text output of the commands. Most are projections of
// fleet.State. JSON keys are stable, and the comments of the fields go into docs/reference/schemas.
package view

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

// WriteJSON writes the stable form: indented, one value.
func WriteJSON(w io.Writer, v any) error { return encode(w, v, "  ") }

// WriteJSONLine writes one value on one line, for streams of them.
func WriteJSONLine(w io.Writer, v any) error { return encode(w, v, "") }

func encode(w io.Writer, v any, indent string) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetIndent("", indent)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(w, text.JSON(b.String()))
	return err
}

// Table writes rows in columns two spaces apart; the last column may be long.
func Table(w io.Writer, rows [][]string) {
	var width []int
	for _, r := range rows {
		for i, cell := range r {
			if i == len(width) {
				width = append(width, 0)
			}
			if i < len(r)-1 {
				width[i] = max(width[i], len([]rune(cell)))
			}
		}
	}
	for _, r := range rows {
		var b strings.Builder
		for i, cell := range r {
			b.WriteString(cell)
			if i < len(r)-1 {
				b.WriteString(strings.Repeat(" ", width[i]-len([]rune(cell))+2))
			}
		}
		fmt.Fprintln(w, strings.TrimRight(b.String(), " "))
	}
}

// Width is how wide text is where nobody knows better.
const Width = 80

// screenHeight is the number of rows of a standard terminal.
const screenHeight = 24

// countRows returns how many rows of such a terminal a text fills.
func countRows(s string) (rows int) {
	for line := range strings.Lines(s) {
		columns := len([]rune(strings.TrimSuffix(line, "\n")))
		rows += max(1, (columns+Width-1)/Width)
	}
	return rows
}

// SizedBuffer makes the functions of this package wrap at its own width.
type SizedBuffer struct {
	bytes.Buffer
	Width int
}

func widthOf(w io.Writer) int {
	if s, ok := w.(*SizedBuffer); ok {
		return s.Width
	}
	return Width
}

// wrapOn breaks text at the width of what it is written to.
func wrapOn(w io.Writer, said, indent string) string { return text.Wrap(widthOf(w), said, indent) }

// Wrap breaks text at 80 columns, each line behind the indent.
func Wrap(said, indent string) string { return text.Wrap(Width, said, indent) }

// formatSince is "for 3 min" or "since 15:04", for what goes on.
func formatSince(since, now time.Time) string {
	if isRecent(since, now) {
		return "for " + text.Age(now.Sub(since))
	}
	return "since " + Ago(since, now)
}

// isRecent reports whether a time is shown as an age, and not by the clock.
func isRecent(t, now time.Time) bool { return !t.IsZero() && !t.After(now) && now.Sub(t) < time.Hour }

// Ago is a time in local words: "12 s ago", "3 min ago", "Mon 14:05".
func Ago(t, now time.Time) string {
	if t.IsZero() {
		return "never"
	}
	switch d := now.Sub(t); {
	case d < 0:
		return "now"
	case isRecent(t, now):
		return text.Age(d) + " ago"
	case d < 24*time.Hour:
		return t.Local().Format("15:04")
	case d < 7*24*time.Hour:
		return t.Local().Format("Mon 15:04")
	}
	return t.Local().Format("2 Jan 2006")
}

// formatPercent is n of all in percent, and rounded neither up to all nor down to none.
func formatPercent(n, all int) string {
	switch p := 100 * float64(n) / float64(all); {
	case n == 0:
		return "never"
	case p > 99 && n < all:
		return "over 99 %"
	case p < 1:
		return "under 1 %"
	default:
		return fmt.Sprintf("%.0f %%", p)
	}
}

// Seconds formats a figure in seconds. It returns unknown for nil.
func Seconds(f *fitness.Figure, unknown string) string {
	if f == nil {
		return unknown
	}
	return f.Text("s")
}

// Bytes formats a size as one word, for tables.
func Bytes(n int64) string { return strings.ReplaceAll(text.Size(n), " ", "") }

// Timestamp formats a time in the local zone.
func Timestamp(t time.Time) string { return text.Timestamp(t.Local()) }
