// Package action has the changes that an operator can request. The command line and the web UI call the
// same code.
//
// A change with a preview is an Action. The others are functions. None prompts or prints: progress goes
// to the client's Progress. Wrong input is a config.InvalidError, and a refusal is a RefusedError.
// A read without an answer is a fleet.UnavailableError, and such a write is a fleet.OutcomeUnknownError.
package action

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Action is a change that an operator can preview and confirm. R is its result.
type Action[R any] interface {
	// Prepare makes all checks, and returns the preview with the function that makes exactly this change. It
	// changes nothing, and calls read if it needs the state. It must be repeatable, because ApplyConfirmed
	// prepares again. It needs no earlier call, but may fill in a choice that the caller left open, so that
	// the choice stays.
	Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (Preview, Commit[R], error)
}

// Commit makes a change that has just been checked. Call it at once or not at all, and never after an error.
// If it moves votes or stops hosts, the controller checks the guards once more.
type Commit[R any] func() (R, error)

// StateFunc returns a recent state. A command reads a new one, and a controller has its last round.
type StateFunc func(context.Context) (fleet.State, error)

// Preview is what an action would do.
type Preview struct {
	// Report is the text for a terminal. It may be set after an error too.
	Report string
	// Plan is the operation that would start, or nil.
	Plan *membership.Plan
	// Steps are those of a root command.
	Steps Steps
	// Effects are sentences about how the decision would change.
	Effects []string
	// Question needs a yes. Phrase must be typed exactly. Without both, no confirmation is needed.
	Question, Phrase string
	// Digest differs between two previews if the plan has changed. A preview with a Question or a Phrase
	// needs one. The function Digest makes it.
	Digest string
}

// ErrNothingToDo means that the fleet is already as requested.
var ErrNothingToDo = errors.New("nothing to do")

// RefusedError means that the guards or the mode do not allow an action now.
type RefusedError struct {
	Err error
	// Decision has the refusals, or the plan that the mode forbids.
	Decision membership.Decision
}

func (e *RefusedError) Error() string { return e.Err.Error() }

// Refuse returns a RefusedError whose Decision has only refusals, and no Kind. Their next steps work in the state in.
func Refuse(refusals []membership.Refusal, in membership.Inputs, format string, args ...any) error {
	return &RefusedError{fmt.Errorf(format, args...), membership.Decision{Refusals: diagnosis.FinishRefusals(in, refusals), At: in.Now}}
}

// Actor is who requests an action, and why. The history stores both. Pass them through CleanText.
type Actor struct{ By, Reason string }

// stamp returns a value with the actor and the current time.
func (a Actor) stamp(value bool) membership.Say {
	return membership.Say{Value: value, By: a.By, At: time.Now().UTC().Truncate(time.Second), Reason: a.Reason}
}

// historyEntry returns the entry for "suffrage history".
func (a Actor) historyEntry(what string) etcd.LogEntry {
	return etcd.LogEntry{At: a.stamp(true).At, By: a.By, What: what, Reason: a.Reason}
}

// controllerWarning returns a paragraph if no controller would carry out a request.
func controllerWarning(s fleet.State) string {
	if s.Controller != nil {
		return ""
	}
	return fmt.Sprintf("No controller leads (%s), so nothing happens yet.\n  → %s\n\n", s.ControllerNote, fleet.StartControllers)
}

// maxText bounds what a person says in a mark, in bytes.
const maxText = 500

// CleanText makes ordinary text fit for the tables and terminals that show it later: any space
// becomes a plain one, and marks that nobody sees go, such as those within an emoji.
func CleanText(text string) (string, error) {
	if !utf8.ValidString(text) {
		return "", errors.New("this text is not UTF-8; type it in a terminal that uses UTF-8")
	}
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Zs, r):
			return ' '
		case unicode.Is(unicode.Cf, r):
			return -1
		}
		return r
	}, text)
	if len(text) > maxText {
		return "", fmt.Errorf("found %d bytes; allowed: at most %d", len(text), maxText)
	}
	for _, r := range text {
		if !unicode.IsPrint(r) {
			return "", fmt.Errorf("found %q; allowed: one line of printable text", r)
		}
	}
	return text, nil
}

// Steps is what a root command would do. Such a command is an Action: Prepare puts ListSteps into the Preview and
// into the digest, and the commit runs the procedure. On a host without a working fleet it gets no client and no state.
type Steps struct {
	// Host is the one that runs the command.
	Host  string
	Lines []string
}

// ListSteps returns the steps of a procedure that are not done.
func ListSteps(ctx context.Context, host string, p procedure.Procedure) (Steps, error) {
	lines, err := p.List(ctx)
	return Steps{Host: host, Lines: lines}, err
}
