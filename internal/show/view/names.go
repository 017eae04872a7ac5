package view

import (
	"slices"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// nameWidth is the room for a member's name in a table.
const nameWidth = 15

// ShortNames shortens member names for a table. The part that people know stays, and what tells
// the members apart.
func ShortNames(names []string) []string {
	short := make([]string, len(names))
	for i, n := range names {
		short[i] = strings.TrimSpace(text.Line(n))
	}
	for _, cut := range []func(string) string{membership.NodeOfMember, withoutDomain} {
		if next := cutLong(short, cut); countDistinct(next) == countDistinct(short) {
			short = next
		}
	}
	for _, cut := range []func([]rune) string{keepStart, keepEnd, keepBothEnds} {
		next := cutLong(short, func(s string) string { return cut([]rune(s)) })
		if countDistinct(next) == countDistinct(short) {
			return next
		}
	}
	return cutLong(short, func(s string) string { return keepBothEnds([]rune(s)) })
}

// cutLong shortens those names that are too long.
func cutLong(names []string, cut func(string) string) []string {
	out := slices.Clone(names)
	for i, n := range out {
		if len([]rune(n)) > nameWidth {
			out[i] = cut(n)
		}
	}
	return out
}

func withoutDomain(s string) string {
	if host, _, found := strings.Cut(s, "."); found && host != "" {
		return host
	}
	return s
}

func keepStart(s []rune) string { return string(s[:nameWidth-1]) + "…" }

func keepEnd(s []rune) string { return "…" + string(s[len(s)-nameWidth+1:]) }

func keepBothEnds(s []rune) string { return string(s[:6]) + "…" + string(s[len(s)-nameWidth+7:]) }

func countDistinct(names []string) int {
	return len(slices.Compact(slices.Sorted(slices.Values(names))))
}
