package advice

import (
	"slices"
	"strings"
)

// Risk is what a drastic step can lose. It is empty for a gentle step. The values appear in JSON, and never change. Package drastic
// decides whether a step with a risk may be shown.
type Risk string

// The risks.
const (
	// LosesHost removes a host or its member from the cluster.
	LosesHost Risk = "loses-host"
	// LosesData resets or restores the cluster, or deletes what cannot be created again.
	LosesData Risk = "loses-data"
	// EmptiesDatastore takes a host's datastore away, so that its next start has none.
	EmptiesDatastore Risk = "empties-datastore"
)

// Stepf is Textf for a step with this risk. The step has its condition, and all that only it needs, because it is shown or left out as a
// whole. Join it to other steps with a semicolon, or as a sentence of its own.
func (r Risk) Stepf(format string, values ...any) Text {
	t := Textf(format, values...)
	for i := range t {
		t[i].Risk = r
	}
	return t
}

// Risk returns the risk of the first drastic step, or "" if all steps are gentle.
func (t Text) Risk() Risk {
	if i := slices.IndexFunc(t, func(p Part) bool { return p.Risk != "" }); i >= 0 {
		return t[i].Risk
	}
	return ""
}

// SplitDrastic returns the text without its drastic steps, and each of those.
func (t Text) SplitDrastic() (gentle Text, drastic []Text) {
	for len(t) > 0 {
		n := 1
		for n < len(t) && t[n].Risk == t[0].Risk {
			n++
		}

		switch run := t[:n:n]; {
		case run[0].Risk != "":
			gentle, drastic = gentle.trimEnd(), append(drastic, run)
		case len(gentle) == 0 && len(drastic) > 0:
			gentle = run.trimStart()
		default:
			gentle = append(gentle, run...)
		}
		t = t[n:]
	}
	return gentle, drastic
}

// separators are the characters between two steps.
const separators = "; "

func (t Text) trimStart() Text {
	t = slices.Clone(t)
	t[0].Words = strings.TrimLeft(t[0].Words, separators)
	return slices.DeleteFunc(t, Part.isEmpty)
}

func (t Text) trimEnd() Text {
	if t = slices.Clone(t); len(t) > 0 {
		t[len(t)-1].Words = strings.TrimRight(t[len(t)-1].Words, separators)
	}
	return slices.DeleteFunc(t, Part.isEmpty)
}

func (p Part) isEmpty() bool { return p.Words == "" && p.Command == nil }
