package membership

import (
	"cmp"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// NoteCode names a kind of warning. Every Caution has one.
type NoteCode string

const (
	// LimitShared: all hosts miss a limit.
	LimitShared NoteCode = "limit-shared"
	// MemoryAccepted: memory is below the limit, but safe.
	MemoryAccepted NoteCode = "memory-accepted"
	// MarksMissing: writes would be faster if more hosts had marks.
	MarksMissing NoteCode = "marks-missing"
	// GainBlocked: writes would be faster with other voters, but a host lacks something.
	GainBlocked NoteCode = "gain-blocked"
	// BestBlocked: the placement "best" would choose other voters, but its first swap would be refused.
	BestBlocked NoteCode = "best-blocked"
	// RecordsShort: writes may be faster with other voters, but the records are too short to tell.
	RecordsShort NoteCode = "records-short"
	// VotesGather: the plan, or the placement "best", would move the votes from several places to one.
	VotesGather NoteCode = "votes-gather"
	// K3sUntested: a host runs a newer K3s than any that Suffrage was tested with. The owner need not do anything.
	K3sUntested NoteCode = "k3s-untested"
	// ReplacementDue: a voter is replaced if it stays silent. ReplacementBlocked: something is against that.
	ReplacementDue     NoteCode = "replacement-due"
	ReplacementBlocked NoteCode = "replacement-blocked"
	// VoteMissing: a silent voter was removed, and no host has its vote yet.
	VoteMissing NoteCode = "vote-missing"
	// leaderPauses is the code of the note about a leader whose etcd keeps standing still.
	leaderPauses NoteCode = "leader-pauses"
)

// shownCodes are the codes that JSON shows, in a decision's Notes. They never change. The other codes may.
var shownCodes = []NoteCode{
	LimitShared, MemoryAccepted, MarksMissing, GainBlocked, BestBlocked, RecordsShort, VotesGather, K3sUntested, leaderPauses,
	ReplacementDue, ReplacementBlocked, VoteMissing,
}

// Note is a warning as a value.
type Note struct {
	// Code is "limit-shared", "memory-accepted", "marks-missing", "gain-blocked", "best-blocked", "records-short",
	// "votes-gather", "k3s-untested", "leader-pauses", "replacement-due", "replacement-blocked" or "vote-missing"; absent for
	// other warnings.
	Code NoteCode `json:"code,omitempty"`
	// Advice is the warning in parts, with each command as a value.
	Advice advice.Text `json:"advice"`
}

// Caution is a warning in parts, so that a view can order and group it. A decision's Warnings, Notes and Consequences are
// derived from its Cautions.
type Caution struct {
	// Code is the kind of the warning. Those of one Code and Topic say the same about different subjects. Subject is a
	// host, several hosts, a signal, or empty.
	Code           NoteCode
	Topic, Subject string
	// Summary says what is so, and Next what to do. Next may be empty.
	Summary string
	Next    advice.Text
	// IsPassing is set if it ends with the open operation.
	IsPassing bool
	// Text is the whole warning. Some have no other part.
	Text advice.Text
	// IsConsequence is set if it only follows from a voter that is off.
	IsConsequence bool
}

// Other codes that views tell apart. A code that only one rule uses stands beside its sentence.
const (
	// DiskFilling and DatabaseFilling: a voter's disk or database is nearly full.
	DiskFilling     NoteCode = "disk-filling"
	DatabaseFilling NoteCode = "database-filling"
	// DiskProblem: the agent's probes have a problem with the disk.
	DiskProblem NoteCode = "disk-problem"
	// ReadsSlow: reads through a voter take much longer than its predicted writes.
	ReadsSlow NoteCode = "reads-slow"
)

// newCaution returns a warning whose text is its summary, and then the next step after a colon.
func newCaution[S advice.Step](code NoteCode, subject, summary string, step S) Caution {
	c := Caution{Code: code, Subject: subject, Summary: summary, Next: advice.From(step), Text: advice.From(summary)}
	if len(c.Next) > 0 {
		c.Text = advice.Textf("%s: %s", summary, c.Next)
	}
	return c
}

// wholeCaution returns a warning that has only its text.
func wholeCaution[S advice.Step](code NoteCode, text S) Caution {
	return Caution{Code: code, Text: advice.From(text)}
}

// textsOf returns the whole warnings.
func textsOf(cautions []Caution) []advice.Text {
	return each(cautions, func(c Caution) advice.Text { return c.Text })
}

// SetCautions replaces the warnings, and derives the lists that JSON has of them.
func (d *Decision) SetCautions(cautions []Caution) {
	d.Cautions, d.Warnings, d.Notes, d.Consequences = cautions, nil, nil, nil
	for _, c := range cautions {
		plain := c.Text.Plain()
		d.Warnings = append(d.Warnings, plain)
		switch {
		case slices.Contains(shownCodes, c.Code):
			d.Notes = append(d.Notes, Note{c.Code, c.Text})
		case c.Text.Has():
			d.Notes = append(d.Notes, Note{Advice: c.Text})
		}
		if c.IsConsequence {
			d.Consequences = append(d.Consequences, plain)
		}
	}
}

// Warn adds warnings that have only a text.
func (d *Decision) Warn(code NoteCode, warnings ...string) {
	d.SetCautions(slices.Concat(d.Cautions, each(warnings, func(w string) Caution { return wholeCaution(code, w) })))
}

// RestoreCautions gives a decision that was read from JSON its Cautions. They have only their text, and the code
// "recorded" unless JSON shows another.
func (d *Decision) RestoreCautions() {
	d.Cautions = each(d.Warnings, func(warning string) Caution {
		c := wholeCaution("recorded", warning)
		if n := lists.Find(d.Notes, func(n Note) bool { return n.Advice.Plain() == warning }); n != nil {
			c.Code, c.Text = cmp.Or(n.Code, c.Code), n.Advice
		}
		c.IsConsequence = slices.Contains(d.Consequences, warning)
		return c
	})
}

// OwnCautions returns the warnings without those that only follow from a voter that is off.
func (d Decision) OwnCautions() []Caution {
	return only(d.Cautions, func(c Caution) bool { return !c.IsConsequence })
}

// hasNote reports whether one of the warnings has a code.
func (d Decision) hasNote(code NoteCode) bool {
	return slices.ContainsFunc(d.Cautions, func(c Caution) bool { return c.Code == code })
}
