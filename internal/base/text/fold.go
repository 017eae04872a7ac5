package text

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// margin matches the time before a line of progress, or a line's indent.
var margin = regexp.MustCompile(`^(?:\d\d:\d\d:\d\d)? *`)

// Fold breaks the lines that are longer than width, and indents their continuations. Unlike Wrap it keeps the
// line breaks of s.
func Fold(width int, s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		if utf8.RuneCountInString(line) > width {
			lines[i] = foldLine(width, line)
		}
	}
	return strings.Join(lines, "\n")
}

func foldLine(width int, long string) string {
	line := margin.FindString(long)
	indent := strings.Repeat(" ", max(4, len(line)))
	var lines []string
	for i, part := range splitPhrases(strings.Fields(long[len(line):]), width-len(indent)) {
		switch {
		case i == 0:
			line += part
		case fits(width, line, part):
			line += " " + part
		default:
			lines = append(lines, line)
			line = indent + part
		}
	}
	return strings.Join(append(lines, line), "\n")
}
