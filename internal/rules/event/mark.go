package event

import (
	"fmt"
	"strconv"
	"time"

	"suffrage/membership"
)

// HostMarks are a host's marks, by the way in which the owner has set them.
type HostMarks struct {
	ByCommand    membership.Mark `json:"by_command,omitzero"`
	ByAnnotation membership.Mark `json:"by_annotation,omitzero"`
}

// MarkSource is a way to set a mark.
type MarkSource string

// The ways to set a mark. The web UI and the API count as commands.
const (
	Command    MarkSource = "command"
	Annotation MarkSource = "annotation"
)

// MarkChange is one mark that the owner has set or removed.
type MarkChange struct {
	Host   string
	Mark   string // eligible, pinned or witness
	Source MarkSource
	// Value is "true" or "false". It is empty if the mark was removed, and so are By and Reason.
	Value, By, Reason string
	// Result is what all marks of the host come to, as Mark.Word has it.
	Result string
}

// MarkChanges returns the differences between two states of a host's marks.
func MarkChanges(host string, before, after HostMarks) (changes []MarkChange) {
	compare := func(source MarkSource, mark string, was, is *membership.Say) {
		if isSameMark(source, was, is) {
			return
		}
		c := MarkChange{Host: host, Mark: mark, Source: source, Result: after.ByCommand.And(after.ByAnnotation).Word()}
		if is != nil {
			c.Value, c.By, c.Reason = strconv.FormatBool(is.Value), is.By, is.Reason
		}
		changes = append(changes, c)
	}
	compare(Command, "eligible", before.ByCommand.Eligible, after.ByCommand.Eligible)
	compare(Command, "pinned", before.ByCommand.Pinned, after.ByCommand.Pinned)
	compare(Command, "witness", before.ByCommand.Witness, after.ByCommand.Witness)
	compare(Annotation, "eligible", before.ByAnnotation.Eligible, after.ByAnnotation.Eligible)
	compare(Annotation, "pinned", before.ByAnnotation.Pinned, after.ByAnnotation.Pinned)
	return changes
}

// isSameMark ignores the time of an annotation. Kubernetes renews that whenever the same program changes another field.
func isSameMark(source MarkSource, a, b *membership.Say) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Value == b.Value && a.Reason == b.Reason && (source == Annotation || a.At.Equal(b.At))
}

// Event returns the change as an event of the given time.
func (c MarkChange) Event(at time.Time) Event {
	text := fmt.Sprintf("%s is %s: the mark %s, set by %s, was removed", c.Host, c.Result, c.Mark, c.Source)
	if c.Value != "" {
		text = fmt.Sprintf("%s is %s: %s=%s was set by %s%s", c.Host, c.Result, c.Mark, c.Value, c.Source, byWhom(c.By, c.Reason))
	}
	return newEvent(MarkChanged, keyAt(fmt.Sprint(c.Host, " ", c.Source, " ", c.Mark), at), at, text, c.Host)
}
