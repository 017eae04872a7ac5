package fitness

import (
	"cmp"
	"fmt"
	"time"
)

// Reason is one reading that keeps a host from being fit.
type Reason struct {
	Signal Signal    `json:"signal"`
	Peer   string    `json:"peer,omitempty"`
	Band   Band      `json:"band"`
	Figure Figure    `json:"figure"`
	Limit  Figure    `json:"limit"`
	Count  int       `json:"count"`
	Held   int       `json:"held"`
	Since  time.Time `json:"since"`
	Note   string    `json:"note,omitempty"`
	// Repeated: the record decided, not the present window. Note says how often the trouble came.
	Repeated bool `json:"repeated,omitempty"`
}

// String shows a reason to people, in logs and in tests alike.
func (r Reason) String() string {
	what := string(r.Signal)
	if r.Peer != "" {
		what += " to " + r.Peer
	}
	if r.Band == Unknown {
		return fmt.Sprintf("%s unknown (%s)", what, r.Note)
	}
	s, beforeNote := r.Signal.Spec(), ", "
	switch {
	case r.Signal == Stability && r.Repeated:
		return r.Note
	case r.Signal == Stability:
		return "its etcd or the host restarted"
	case r.Signal == RTT && r.Figure == Inf:
		what, beforeNote = fmt.Sprintf("pings to %s were lost or took over %s", r.Peer, r.Limit.Text(s.Unit)), " "
	default:
		what += fmt.Sprintf(cmp.Or(s.Reason, " "+string(s.Judged)+" %s, limit %s"), r.Figure.Text(s.Unit), r.Limit.Text(s.Unit))
	}
	if r.Repeated {
		what += beforeNote + r.Note
	}
	return what
}

// severity returns a number that is higher for a worse band. Over is the worst, because a violation is a
// fact even if something else is unknown. Unknown is worse than Between.
func severity(b Band) int {
	switch b {
	case Over:
		return 3
	case Unknown:
		return 2
	case Between:
		return 1
	}
	return 0
}

// newReason turns a reading into a Reason. It has the voters' limit if the reading is over that, and
// otherwise the candidates' limit.
func newReason(r Reading) Reason {
	limit := r.Limit.Candidate
	if r.Band == Over {
		limit = r.Limit.Voter
	}
	return Reason{Signal: r.Signal, Peer: r.Peer, Band: r.Band, Figure: r.Figure, Limit: limit,
		Count: r.Count, Held: r.Held, Since: r.Since, Note: r.Note, Repeated: r.DecidedBy == ByRecord}
}

// compareReasons sorts the worst band first, then by signal, then the highest figure first.
func compareReasons(a, b Reason) int {
	return cmp.Or(
		cmp.Compare(severity(b.Band), severity(a.Band)),
		cmp.Compare(a.Signal, b.Signal),
		cmp.Compare(b.Figure, a.Figure),
		cmp.Compare(a.Peer, b.Peer),
	)
}
