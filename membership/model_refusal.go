package membership

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// Code names a reason not to act. Codes never change: people search for them, and alerts and
// docs/reference/refusals.md use them.
type Code string

// RefusalKind says who lifts a refusal.
type RefusalKind string

const (
	// Hold ends without anybody: waiting is enough.
	Hold RefusalKind = "hold"
	// Owner waits for a person. Next says what to do.
	Owner RefusalKind = "owner"
	// Reject is the refusal of a request, before anything was changed.
	Reject RefusalKind = "reject"
)

// Refusal is a reason not to act. The same inputs give the same text.
type Refusal struct {
	// Code is one of docs/reference/refusals.md.
	Code Code        `json:"code"`
	Kind RefusalKind `json:"kind"`
	// Subject is a host, a pair of hosts ("a,b"), the ID of a member or the kind of an alarm;
	// absent for the cluster.
	Subject string `json:"subject,omitempty"`
	Detail  string `json:"detail"`
	// Figures are the figures behind it.
	Figures []Datum `json:"figures,omitempty"`
	// Since is when this Code began to hold for this Subject.
	Since time.Time `json:"since"`
	// Next is what lifts it: a command, if you have to act.
	Next string `json:"next"`
	// Advice is Next in parts, with each command as a value; absent if it has no command.
	Advice advice.Text `json:"advice,omitempty"`
	// WaitingVoter is the voter that keeps its vote because this refusal holds for a candidate; absent for other refusals.
	WaitingVoter string `json:"waiting_voter,omitempty"`

	// Summary is the plain sentence with which Detail begins. Detail adds the readings, and who waits. A view that has
	// told those shows only the Summary.
	Summary string `json:"-"`
	// Topic is the same for refusals of one code that say the same about different hosts. Views tell those once. It
	// is empty for a refusal that stands alone.
	Topic string `json:"-"`
	// IsLongWait is true if the owner is asked only because a wait for a candidate lasts. The candidate may still get fit.
	IsLongWait bool `json:"-"`
}

// NextStep returns Next as a value, which a view renders for its reader.
func (r Refusal) NextStep() advice.Text { return r.Advice.Or(r.Next) }

// SetNext replaces the next step.
func (r *Refusal) SetNext(next advice.Text) { r.Next, r.Advice = next.Plain(), next.OmitIfWords() }

// leaveToOwner makes the refusal wait for a person, who has to take the next step.
func (r *Refusal) leaveToOwner(next advice.Text) {
	r.Kind = Owner
	r.SetNext(next)
}

func newRefusal(kind RefusalKind, c Code, subject, detail string, next advice.Text) Refusal {
	r := Refusal{Code: c, Kind: kind, Subject: subject, Detail: detail, Summary: detail}
	r.SetNext(next)
	return r
}

// Datum is one figure of a refusal or a plan.
type Datum struct {
	// Name is a signal, a signal with "_samples", or a count such as "voters".
	Name  string          `json:"name"`
	Value fitness.Figure  `json:"value"`
	Limit *fitness.Figure `json:"limit,omitempty"`
	// Unit is "s", "B" (bytes) or "1" (a count).
	Unit  string    `json:"unit"`
	Peer  string    `json:"peer,omitempty"`
	Count int       `json:"count,omitempty"`
	Since time.Time `json:"since,omitzero"`
}

// String is "code(subject): detail".
func (r Refusal) String() string {
	if r.Subject == "" {
		return fmt.Sprintf("%s: %s", r.Code, r.Detail)
	}
	return fmt.Sprintf("%s(%s): %s", r.Code, r.Subject, r.Detail)
}

// hold returns a refusal of the kind Hold, which ends by waiting.
func hold[S advice.Step](c Code, subject, detail string, next S) Refusal {
	return newRefusal(Hold, c, subject, detail, advice.From(next))
}

// owner returns a refusal of the kind Owner, which lasts until a person acts.
func owner[S advice.Step](c Code, subject, detail string, next S) Refusal {
	return newRefusal(Owner, c, subject, detail, advice.From(next))
}

// rejected returns a refusal of the kind Reject, which ends the owner's request.
func rejected[S advice.Step](c Code, subject, detail string, next S) Refusal {
	return newRefusal(Reject, c, subject, detail, advice.From(next))
}

// about sets the refusal's topic, which it shares with other hosts.
func (r Refusal) about(topic string) Refusal {
	r.Topic = topic
	return r
}

// withDetail continues the Detail with what the first screen leaves out.
func (r Refusal) withDetail(more string) Refusal {
	r.Detail += more
	return r
}

// withPrefix puts words before the refusal's sentence.
func (r Refusal) withPrefix(words string) Refusal {
	r.Detail, r.Summary = words+r.Detail, words+r.Summary
	return r
}

// silentAgentRefusal says that a host's agent does not answer.
func silentAgentRefusal(c Code, h *Host) Refusal {
	return hold(c, h.Name, "Suffrage's agent on "+h.Name+" does not answer: "+h.Error, agentStatus.On(h.Name)).about(agentProgram)
}

// agentProgram is what a voter's refusal is about if its etcd answers.
const agentProgram = "agent"

// withFigure adds the one count that a refusal is about, with its limit.
func (r Refusal) withFigure(name string, value, limit int64, unit string) Refusal {
	l := fitness.Figure(limit)
	r.Figures = append([]Datum{{Name: name, Value: fitness.Figure(value), Limit: &l, Unit: unit}}, r.Figures...)
	return r
}

// sortRefusals puts first what the owner has to do.
func sortRefusals(refusals []Refusal) {
	slices.SortStableFunc(refusals, func(a, b Refusal) int {
		return cmp.Or(
			trueFirst(a.Kind == Owner, b.Kind == Owner),
			cmp.Compare(a.Code, b.Code),
			cmp.Compare(a.Subject, b.Subject),
			cmp.Compare(a.Detail, b.Detail),
		)
	})
}

// The next steps that several refusals share.
var (
	agentStatus   = advice.Run("systemctl status suffrage-agent")
	agentLog      = advice.Run("journalctl -u suffrage-agent")
	k3sLog        = advice.Run("journalctl -u k3s*")
	whoVotes      = advice.Textf("to see who votes: %s", advice.Run("suffrage status"))
	whoAnswers    = advice.Textf("to see which voters answer: %s", advice.Run("suffrage status"))
	whatRuns      = advice.Optionalf("; to see what runs: %s", advice.Run("suffrage versions"))
	compareHashes = advice.Textf("change no members; compare hashes to find the damaged one: %s (docs/reference/refusals.md#alarm)",
		advice.Run("etcdctl endpoint hashkv --cluster"))
	secondAPIServer = advice.Textf("run one on another voter: if its K3s settings have disable-apiserver, remove that, then: %s",
		advice.Sudo("systemctl restart k3s").There())
	waitForElection  = "wait a few seconds for an election"
	secondController = advice.Textf("run a second one %s", advice.Sudo("systemctl enable --now suffrage-controller").On("another voter"))
)
