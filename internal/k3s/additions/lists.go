package additions

import (
	"slices"
	"strings"

	"suffrage/internal/base/lists"
)

// K3s builds a list in three layers. A plain key in a file replaces all earlier files' items, "KEY+" adds to them, and
// the command line adds to all files.

// splitLayers sorts the owner's values of a list. later are those that K3s adds after the Place Carried.
func splitLayers(values []Value) (plain, appended, later []Value) {
	for _, v := range values {
		switch {
		case v.FollowsCarried:
			later = append(later, v)
		case v.Appends:
			appended = append(appended, v)
		default:
			plain = append(plain, v)
		}
	}
	return plain, appended, later
}

// precedesCarried reports whether a plain key in the Place Carried replaces this value of a list.
func (v Value) precedesCarried() bool { return v.Source != Variable && !v.FollowsCarried }

// SplitItems returns the items of a list's values, each once. One value may have several, with commas between them.
func SplitItems(values ...string) []string {
	return lists.Union(nil, strings.Fields(strings.ReplaceAll(strings.Join(values, " "), ",", " ")))
}

func texts(values []Value) (all []string) {
	for _, v := range values {
		all = append(all, v.Text)
	}
	return all
}

// digestValues returns "" for no values.
func digestValues(values []Value) string {
	if len(values) == 0 {
		return ""
	}
	return digest(texts(values)...)
}

func intersect(a, b []string) []string { return subtract(a, subtract(a, b)) }

func subtract(a, b []string) (rest []string) {
	for _, item := range a {
		if !slices.Contains(b, item) {
			rest = append(rest, item)
		}
	}
	return rest
}
