package page

import (
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/text"
	"suffrage/internal/show/view"
)

// ago is how long ago something was, in words. The reader may be in another time zone than
// the controller.
func ago(t, now time.Time) string {
	if t.IsZero() {
		return "never"
	}
	d := now.Sub(t)
	if d < time.Second {
		return "now"
	}
	return text.Age(d) + " ago"
}

// capitalize begins a text with a capital. The text must not begin with a host's name.
func capitalize(s string) string {
	n := min(1, len(s))
	return strings.ToUpper(s[:n]) + s[n:]
}

// sentence makes a sentence of a clause.
func sentence(clause string) string { return capitalize(strings.TrimSuffix(clause, ".")) + "." }

// figure is a p99 as a person reads it, "?" where it is not known.
func figure(f *fitness.Figure) string { return view.Seconds(f, "?") }

// brief is a name as far as there is room for it in the picture. What goes is its middle:
// the names of a fleet mostly differ at the end.
func brief(name string, letters int) string {
	r := []rune(name)
	if len(r) <= letters {
		return name
	}
	end := letters / 2
	return string(r[:letters-end-1]) + "…" + string(r[len(r)-end:])
}

// lasting is for how long something has been so, empty where it was seen once only.
func lasting(since, now time.Time) string {
	if since.IsZero() || !since.Before(now) {
		return ""
	}
	return "for " + text.Age(now.Sub(since))
}

// stood is for how long a verdict has stood: as far as the samples reach back, so that
// one that they are full of may be older.
func stood(v fitness.Verdict, now time.Time) string {
	if v.Whole && !v.Since.IsZero() && v.Since.Before(now) {
		return "for over " + text.Age(now.Sub(v.Since))
	}
	return lasting(v.Since, now)
}

// band is where a figure lies, in words that are true of memory too, of which more is
// better.
func band(b fitness.Band) string {
	switch b {
	case fitness.Under:
		return "within limit"
	case fitness.Between:
		return "between limits"
	case fitness.Over:
		return "past limit"
	}
	return "unknown"
}

// tone is the CSS class of a severity, a band or an outcome. It selects the colour and the glyph, so that one word
// looks the same everywhere. A figure within its limit is not green: an unfit host has such figures too.
func tone(word string) string {
	switch word {
	case "fine", "completed":
		return "good"
	case "warning", "between", "undone":
		return "warn"
	case "danger", "over", "stopped":
		return "bad"
	}
	return "calm"
}

// glyph is the shape that goes with a word, for eyes that do not tell colours apart.
func glyph(word string) string {
	switch word {
	case "under":
		return "✓"
	case "unknown":
		return "?"
	}
	return map[string]string{"good": "✓", "warn": "▲", "bad": "✕", "calm": "•"}[tone(word)]
}
