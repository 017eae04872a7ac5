package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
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
	r := Refusal{Code: c, Kind: kind, Subject: subject, Detail: detail}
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
	forElection      = "wait a few seconds for an election"
	secondController = advice.Textf("run a second one %s", advice.Sudo("systemctl enable --now suffrage-controller").On("another voter"))
)

// silentAgentRefusal says that a host's agent does not answer.
func silentAgentRefusal(c Code, h *Host) Refusal {
	return hold(c, h.Name, h.Name+"'s agent does not answer: "+h.Error, agentStatus.On(h.Name))
}

// explainAdvice tells the owner how to find out why a host is not measured.
func explainAdvice(host string) advice.Text {
	return advice.Textf("find the cause: %s; then %s", advice.Run("suffrage explain %s", host), agentLog.On(host))
}

// thenCheckAdvice returns the end of an advice: check the standby after a change by hand.
func thenCheckAdvice(host string) advice.Text {
	return advice.Textf("; then %s", advice.Sudo("suffrage standby check").On(host))
}

// addMemoryAdvice tells the owner what to do about a host whose whole memory is below the limit.
func addMemoryAdvice(host string) advice.Text {
	return advice.Textf("add memory to %s, or lower controller.limits.storage_quota; to see that limit: %s",
		host, advice.Run("suffrage config show"))
}

// etcdUnit is the usual name of the systemd unit that runs etcd.
func (p Policy) etcdUnit() string {
	switch d := p.Distro(); {
	case d.Embedded:
		return "k3s"
	case d.OwnMember:
		return "suffrage-member"
	}
	return "etcd"
}

// setUnitAdvice returns the command that tells a host's agent which unit runs etcd.
func (p Policy) setUnitAdvice(host string) advice.Text {
	return advice.From(advice.Sudo("suffrage config set --local agent.unit %s.service", p.etcdUnit()).On(host))
}

// withFigure adds the one count that a refusal is about, with its limit.
func (r Refusal) withFigure(name string, value, limit int64, unit string) Refusal {
	l := fitness.Figure(limit)
	r.Figures = append([]Datum{{Name: name, Value: fitness.Figure(value), Limit: &l, Unit: unit}}, r.Figures...)
	return r
}

// formatVoters returns "1 voter" or "3 voters".
func formatVoters(n int) string { return text.Count(n, "voter") }

// formatTime writes a time in UTC, as in RFC 3339.
func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
