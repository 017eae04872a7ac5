package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// Request is what the owner asks for: a swap (Out and In), a number of voters (Target), the
// removal of a dead voter (Dead and Member), or another grade (Regrade and To). The conditions
// are those of an automatic change, except for what it is meant to repair.
type Request struct {
	Out string `json:"out,omitempty"`
	In  string `json:"in,omitempty"`
	// Target is the number of voters to grow or shrink to, one at a time.
	Target int `json:"target,omitempty"`
	// Keep is the voter that stays, with a target of 1. Without it the best one stays.
	Keep string `json:"keep,omitempty"`
	// Dead is the host of the dead voter, and Member the ID that the owner confirmed. A newer
	// member of the same host is another one.
	Dead   string `json:"dead,omitempty"`
	Member string `json:"member,omitempty"`
	// Regrade is the host whose grade is to become To.
	Regrade string        `json:"regrade,omitempty"`
	To      fitness.Grade `json:"to,omitempty"`
	By      string        `json:"by"`
	At      time.Time     `json:"at"`
	Reason  string        `json:"reason,omitempty"`
	// Permitted: the owner confirmed a command that makes this change in every mode. Other requests wait
	// for mode active.
	Permitted bool `json:"permitted,omitempty"`
}

// RequestTime is the timeout for a request. A forgotten request must not take effect later, when
// somebody switches to active. Exception: a request for a number of voters stays until they have
// it.
const RequestTime = 10 * time.Minute

// String is "swap h3 → h4, asked for by anna", "5 voters, asked for by anna",
// "remove dead h3 (member 9a1c), asked for by anna" or "regrade h3 to etcd-only,
// asked for by anna".
func (r Request) String() string { return r.Title() + ", asked for by " + r.By }

// Title describes the request without its author.
func (r Request) Title() string {
	what := Plan{Out: r.Out, In: r.In, Regrade: r.Regrade, To: r.To}.String()
	switch r.Change() {
	case RemoveDead:
		what = fmt.Sprintf("remove dead %s (member %s)", r.Dead, r.Member)
	case Resize:
		what = formatVoters(r.Target)
		if r.Keep != "" {
			what += " (" + r.Keep + ")"
		}
	}
	return what
}

// CommandLine returns the command with which the owner can make the same request again.
func (r Request) CommandLine() advice.Command {
	return advice.Run("suffrage %s", strings.Fields(r.Command()))
}

// Command is the command for the same request, without the program's name.
func (r Request) Command() string {
	switch r.Change() {
	case RemoveDead:
		return "remove-dead " + r.Dead
	case Resize:
		return fmt.Sprintf("target %d", r.Target)
	case StepDown, StepUp:
		return fmt.Sprintf("regrade %s %s", r.Regrade, r.To)
	}
	return "swap " + r.Out + " " + r.In
}

// Over reports whether the decision ends the request. A request for a number of voters stays until
// they have it. Any other starts at once or ends.
func (r Request) Over(d Decision) bool {
	if r.Change() != Resize {
		return d.Kind != Planned
	}
	isRejected := slices.ContainsFunc(d.Refusals, func(x Refusal) bool { return x.Kind == Reject })
	return d.Operation == nil && (d.Voters == r.Target || d.Kind == Steady || isRejected)
}

// Displaces reports whether the request replaces the one that is there. Only a request for a number
// of voters is replaced, because it may be waiting for just this: the removal of a dead voter, or a
// server that becomes full.
func (r Request) Displaces(there Request) bool {
	return there.Change() == Resize && (r.Change() == RemoveDead || r.Change() == StepUp)
}

// Same reports whether both are one request, made at one time.
func (r Request) Same(o Request) bool {
	at := r.At.Equal(o.At)
	r.At, o.At, r.Permitted = time.Time{}, time.Time{}, o.Permitted // the permission is stored apart
	return at && r == o
}

// Validate says what is wrong with a request.
func (r Request) Validate() error {
	for _, s := range []string{r.Out, r.In, r.Dead, r.Member, r.Regrade, string(r.To), r.Keep, r.By, r.Reason} {
		if len(s) > 500 || strings.ContainsFunc(s, func(c rune) bool { return !unicode.IsPrint(c) }) {
			return fmt.Errorf("%.40q: at most 500 bytes of printable text", s)
		}
	}
	swap, dead, regrade := r.Out != "" || r.In != "", r.Dead != "" || r.Member != "", r.Regrade != "" || r.To != ""
	switch forms := []bool{swap, dead, r.Target != 0, regrade}; {
	case count(forms, func(form bool) bool { return form }) != 1:
		return errors.New("exactly one of out and in, target, dead and member, or regrade and to is needed")
	case r.By == "" || r.At.IsZero():
		return errors.New("by and at are needed")
	case swap && (r.Out == "" || r.In == ""):
		return errors.New("out and in are needed, both")
	case dead && (r.Dead == "" || r.Member == ""):
		return errors.New("dead and member are needed, both")
	case regrade && (r.Regrade == "" || r.To != fitness.Full && r.To != fitness.EtcdOnly):
		return fmt.Errorf("regrade and to are needed, both, and to is %s or %s", fitness.Full, fitness.EtcdOnly)
	case r.Target < 0 || r.Target > 99: // a refusal says which of these are possible
		return fmt.Errorf("target %d: a number of voters, 1 to 99", r.Target)
	case r.Keep != "" && r.Target != 1:
		return errors.New("keep is for a target of 1")
	case swap && r.Out == r.In:
		return fmt.Errorf("%s cannot take its own place", r.Out)
	case r.By == ByController:
		return fmt.Errorf("%q is who asks where no person does", ByController)
	}
	return nil
}
