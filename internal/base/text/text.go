// Package text makes text that others wrote fit to be shown, logged or stored by Suffrage.
package text

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Line makes s one line of printable characters. Control characters, marks that change the direction
// of writing and bytes that are no UTF-8 become spaces, so that no text can act on a terminal.
func Line(s string) string { return without(s, "") }

// Lines is Line for text of several lines. Tabs stay, too.
func Lines(s string) string { return without(s, "\n\t") }

func without(s, kept string) string {
	return strings.Map(func(r rune) rune {
		if shown(r) || strings.ContainsRune(kept, r) {
			return r
		}
		return ' '
	}, s)
}

func shown(r rune) bool { return r != utf8.RuneError && unicode.IsPrint(r) }

// JSON is Lines for JSON, and keeps the values: it writes such characters as \u202e.
func JSON(s string) string {
	var b strings.Builder
	for _, r := range s {
		if shown(r) || r == '\n' {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}

// Whole splits off a last character of which only the beginning is there.
func Whole(b []byte) (whole, rest []byte) {
	for i := len(b) - 1; i >= 0 && i > len(b)-utf8.UTFMax; i-- {
		if utf8.RuneStart(b[i]) && !utf8.FullRune(b[i:]) {
			return b[:i], b[i:]
		}
	}
	return b, nil
}

// Cut gives the beginning of s: at most that many bytes, in whole characters.
func Cut(s string, most int) string {
	if len(s) <= most {
		return s
	}
	for most > 0 && !utf8.RuneStart(s[most]) {
		most--
	}
	return s[:most]
}

// Clip is Cut with "…" after it where something is missing.
func Clip(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return Cut(s, most) + "…"
}

// Count writes a number with its noun: "1 voter", "3 voters".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

var shellSafe = regexp.MustCompile(`^[A-Za-z0-9_./:=-]+$`)

// ShellQuote makes a word that can be pasted after a command.
func ShellQuote(s string) string {
	if shellSafe.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// CutMiddle shortens a text to most bytes. It keeps up to head bytes of the start, and as much of the end as fits.
func CutMiddle(s string, head, most int) string {
	if len(s) <= most {
		return s
	}

	const gap = "…"
	start := Cut(s, head)
	return start + gap + strings.ToValidUTF8(s[len(s)-(most-len(start)-len(gap)):], "")
}

// JoinNames returns "h1, h2 and h3".
func JoinNames(names []string) string {
	last := len(names) - 1
	if last <= 0 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// ByNumber returns the word for one thing, or that for another number of them.
func ByNumber(n int, one, several string) string {
	if n == 1 {
		return one
	}
	return several
}
