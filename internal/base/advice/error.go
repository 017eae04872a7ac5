package advice

import (
	"fmt"
	"slices"
	"strings"
)

type textError struct {
	text   Text
	causes []error
}

func (e *textError) Error() string   { return e.text.String() }
func (e *textError) Unwrap() []error { return e.causes }
func (e *textError) Advice() Text    { return e.text }

// Errorf is like fmt.Errorf, but keeps the commands as values. Of returns them.
func Errorf(format string, values ...any) error {
	return &textError{Textf(format, values...), unwrap(fmt.Errorf(format, values...))}
}

// Of returns an error's message with the commands of all errors that it wraps. An error of another type offers its
// own message with a method Advice.
func Of(err error) Text {
	if e, has := err.(interface{ Advice() Text }); has {
		return e.Advice()
	}
	var t Text
	rest := err.Error()
	for _, cause := range unwrap(err) {
		inner := Of(cause)
		// fmt.Errorf does not tell where it has put its cause.
		if before, after, found := strings.Cut(rest, cause.Error()); found && inner.Has() {
			t, rest = slices.Concat(t, fromWords(before), inner), after
		}
	}
	return append(t, fromWords(rest)...)
}

func unwrap(err error) (causes []error) {
	switch e := err.(type) {
	case interface{ Unwrap() error }:
		causes = append(causes, e.Unwrap())
	case interface{ Unwrap() []error }:
		causes = append(causes, e.Unwrap()...)
	}
	return slices.DeleteFunc(causes, func(cause error) bool { return cause == nil })
}
