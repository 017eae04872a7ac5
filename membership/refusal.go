package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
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
func hold(c Code, subject, detail, next string) Refusal {
	return Refusal{Code: c, Kind: Hold, Subject: subject, Detail: detail, Next: next}
}

// owner returns a refusal of the kind Owner, which lasts until a person acts.
func owner(c Code, subject, detail, next string) Refusal {
	return Refusal{Code: c, Kind: Owner, Subject: subject, Detail: detail, Next: next}
}

// The next steps that several refusals share.
const (
	agentStatus      = "systemctl status suffrage-agent"
	agentLog         = "journalctl -u suffrage-agent"
	whoVotes         = "to see who votes: suffrage status"
	whatRuns         = "; to see what runs: suffrage versions"
	compareHashes    = "change no members; compare hashes to find the damaged one: etcdctl endpoint hashkv --cluster (docs/reference/refusals.md#alarm)"
	secondAPIServer  = "run one on another voter: if its K3s settings have disable-apiserver, remove that, then: sudo systemctl restart k3s"
	forElection      = "wait a few seconds for an election"
	secondController = "run a second one on another voter: sudo systemctl enable --now suffrage-controller"
)

// onHost tells the owner where to run a command: "on h3: COMMAND".
func onHost(host, command string) string { return "on " + host + ": " + command }

// explainAdvice tells the owner how to find out why a host is not measured.
func explainAdvice(host string) string {
	return "suffrage explain " + host + "; then " + onHost(host, agentLog)
}

// thenCheckAdvice returns the end of an advice: check the standby after a change by hand.
func thenCheckAdvice(host string) string {
	return "; then " + onHost(host, "sudo suffrage standby check")
}

// addMemoryAdvice tells the owner what to do about a host whose memory is below the limit.
func addMemoryAdvice(host string) string {
	return "add memory to " + host + ", or lower controller.limits.storage_quota; to see that limit: suffrage config show"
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
func (p Policy) setUnitAdvice(host string) string {
	return onHost(host, "sudo suffrage config set --local agent.unit "+p.etcdUnit()+".service")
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
