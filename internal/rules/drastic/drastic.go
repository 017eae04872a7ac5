// Package drastic decides whether a step that can lose data or a host may be shown. It does no I/O.
//
// People type what we print. So such a step is written with a risk of package advice, and observe and diagnosis.Finish ask this
// package before they show it. The page on recovery always has the steps that are held back here.
package drastic

import (
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/nextstart"
)

// Trouble is what is known about the trouble that a step is for. The zero value allows no drastic step.
type Trouble struct {
	// Lasts is true if the trouble is there now.
	Lasts bool
	// HasGentlerCause is true if the evidence shows a cause that a gentle step or a wait can end. Examples are a disk that mounts late,
	// and peers that answer.
	HasGentlerCause bool
	// Age is for how long the trouble is known to have lasted. Window is how long the gentle step gets to help. It is 0 if no gentle
	// step exists.
	Age, Window time.Duration
	// EmptyStart is what nextstart.Predict says of the host without its datastore, after the steps that the advice puts first.
	EmptyStart nextstart.Outcome
}

// Allows reports whether a step with this risk may be shown.
func (t Trouble) Allows(risk advice.Risk) bool {
	switch {
	case risk == "":
		return true
	case !t.Lasts, t.HasGentlerCause, t.Age < t.Window:
		return false
	}
	return risk != advice.EmptiesDatastore || t.EmptyStart != nextstart.Founds
}

// Gate returns the gentle steps of an advice, and the drastic ones that may be shown. Show those last, each by itself.
func Gate(next advice.Text, t Trouble) (gentle advice.Text, allowed []advice.Text) {
	gentle, steps := next.SplitDrastic()
	for _, step := range steps {
		if t.Allows(step.Risk()) {
			allowed = append(allowed, step)
		}
	}
	return gentle, allowed
}

// Filter is Gate for advice that stays one text.
func Filter(next advice.Text, t Trouble) advice.Text {
	shown, allowed := Gate(next, t)
	for _, step := range allowed {
		switch {
		case len(shown) == 0:
			shown = step
		case strings.HasSuffix(shown[len(shown)-1].Words, "."):
			shown = advice.Textf("%s %s", shown, step)
		default:
			shown = advice.Textf("%s; %s", shown, step)
		}
	}
	return shown
}
