package membership

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"suffrage/fitness"
)

// InputsVersion is the version of the JSON form of Inputs. People keep these files. So fields
// are added but never renamed, and a new meaning needs a new version. docs/reference/inputs.md describes
// the form.
const InputsVersion = 1

// MaxInputs is the most bytes that an inputs file may have. A thousand hosts with seven voters
// take about ten megabytes.
const MaxInputs = 64 << 20

// Inputs are everything that a decision depends on.
type Inputs struct {
	// Version is that of this form: 1.
	Version int `json:"version"`
	// Now is the time of the decision. Within one Term it follows a monotonic clock, so setting
	// the clock ends no waits.
	Now    time.Time `json:"now"`
	Policy Policy    `json:"policy"`
	View   View      `json:"view"`
	// Readings are those of all hosts, in any order. There is one for each signal of a host,
	// and one for each signal of a pair of hosts if at least one of them votes. Standbys
	// also have their round trips with each other.
	Readings []fitness.Reading `json:"readings"`
	// Operations are the newest ones that have ended, in any order.
	Operations []Operation `json:"operations,omitempty"`
	// LeaderMoves are those of the last day, in any order.
	LeaderMoves []LeaderMove `json:"leader_moves,omitempty"`
	// Open is the operation under way.
	Open *Operation `json:"open,omitempty"`
	// Request is what the owner asked for, in mode active or with its own permission. Nothing else is planned meanwhile.
	Request *Request `json:"request,omitempty"`
	// Downtime is the host that is in maintenance.
	Downtime *Downtime `json:"downtime,omitempty"`
	// StandbysDown are more hosts in maintenance. They have no vote, and have passed the lock on.
	StandbysDown []Downtime `json:"standbys_down,omitempty"`
	// SilentTimes are those of the voters that do not answer. They are counted only if the policy has replace_silent_after.
	SilentTimes []SilentTime `json:"silent_times,omitempty"`
	// ReplacingCA: the fleet's certificate authority is being replaced.
	ReplacingCA bool `json:"replacing_ca,omitempty"`
	// Term is that of the Lease; absent without one.
	Term uint64 `json:"term,omitempty"`
	// Controllers are the hosts whose controllers lead or wait to lead, sorted; absent if
	// unknown. A controller does not take the vote of its own host: another one has to.
	Controllers []string `json:"controllers,omitempty"`
	// Failed is the last step of the open operation, if it failed.
	Failed *Failure `json:"failed,omitempty"`
	// Drained is the ID of the operation whose drain this controller has finished.
	Drained string `json:"drained,omitempty"`
	// Previous is the previous decision. The ages of this one follow from it.
	Previous *Previous `json:"previous,omitempty"`

	// These two are only for the advice that the owner reads. Decide does not read them, so they are not recorded.
	// HasSignedList: the fleet's CA signs the host list. IsReplaced: a restore on another host has replaced this cluster.
	HasSignedList, IsReplaced bool `json:"-"`
}

// VoterReadings returns the readings without the round trips between two standbys. Those only help to
// choose new voters, and do not tell how the cluster runs. If no voter is known, it returns all.
func (in Inputs) VoterReadings() []fitness.Reading {
	votes := map[string]bool{}
	for _, m := range in.View.Voters() {
		votes[m.Host] = true
	}
	return only(in.Readings, func(r fitness.Reading) bool {
		return r.Peer == "" || len(votes) == 0 || votes[r.Host] || votes[r.Peer]
	})
}

// Failure is a step that failed.
type Failure struct {
	Operation string `json:"operation"`
	Verb      Verb   `json:"verb"`
	Host      string `json:"host"`
	Error     string `json:"error"`
	// Unknown: the step may still take effect, because there was no answer or it goes on.
	Unknown bool `json:"unknown,omitempty"`
}

// Previous is what is known about the previous decision.
type Previous struct {
	// Key is that decision in short.
	Key      string        `json:"key"`
	Since    time.Time     `json:"since"`
	Refusals []RefusalSeen `json:"refusals,omitempty"`
}

// RefusalSeen tells since when a refusal has held.
type RefusalSeen struct {
	Code    Code      `json:"code"`
	Subject string    `json:"subject,omitempty"`
	Since   time.Time `json:"since"`
}

// WriteInputs writes the JSON form, indented for people.
func WriteInputs(w io.Writer, in Inputs) error {
	e := json.NewEncoder(w)
	e.SetIndent("", " ")
	if err := e.Encode(in); err != nil {
		return fmt.Errorf("membership: write inputs: %w", err)
	}
	return nil
}
