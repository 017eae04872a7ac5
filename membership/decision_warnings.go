package membership

import (
	"slices"

	"suffrage/internal/base/advice"
)

// NoteCode names a kind of warning that views show beside the decision.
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
)

// Note is a warning as a value.
type Note struct {
	// Code is "limit-shared", "memory-accepted", "marks-missing", "gain-blocked", "best-blocked" or "records-short"; absent for other warnings.
	Code NoteCode `json:"code,omitempty"`
	// Advice is the warning in parts, with each command as a value.
	Advice advice.Text `json:"advice"`
}

// addWarnings adds warnings, and a Note for each that has a code or a command.
func (d *Decision) addWarnings(code NoteCode, warnings ...advice.Text) {
	for _, w := range warnings {
		d.Warnings = append(d.Warnings, w.Plain())
		if code != "" || w.Has() {
			d.Notes = append(d.Notes, Note{code, w})
		}
	}
}

// hasNote reports whether one of the Notes has a code.
func (d Decision) hasNote(code NoteCode) bool {
	return slices.ContainsFunc(d.Notes, func(n Note) bool { return n.Code == code })
}

// NoteOf returns one of the Warnings as a value.
func (d Decision) NoteOf(warning string) Note {
	if n := find(d.Notes, func(n Note) bool { return n.Advice.Plain() == warning }); n != nil {
		return *n
	}
	return Note{Advice: advice.From(warning)}
}

// SharedNotes are the warnings about Shared signals, accepted memory and gains out of reach. They explain why
// the voters stay, so views show them beside the decision.
func (d Decision) SharedNotes() []string { return only(slices.Clone(d.Warnings), d.isSharedNote) }

// OtherWarnings are the warnings without the SharedNotes.
func (d Decision) OtherWarnings() []string {
	return slices.DeleteFunc(slices.Clone(d.Warnings), d.isSharedNote)
}

func (d Decision) isSharedNote(warning string) bool { return d.NoteOf(warning).Code != "" }
