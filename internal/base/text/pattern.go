package text

import (
	"regexp"
	"sync"
)

// Pattern is a regular expression that is compiled when it is first used. One with a count such as {1,200} would otherwise add a
// millisecond to the start of every command.
type Pattern func() *regexp.Regexp

// NewPattern is regexp.MustCompile for a Pattern.
func NewPattern(expression string) Pattern {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

// MatchString reports whether the text has a match.
func (p Pattern) MatchString(s string) bool { return p().MatchString(s) }
