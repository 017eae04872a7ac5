package kube

import (
	"strings"
	"time"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// The owner writes these annotations on a Node. Each is true or false. Its reason is in a second
// annotation, whose name ends in "-reason".
const (
	Eligible     = "suffrage.io/eligible"
	Pinned       = "suffrage.io/pinned"
	reasonSuffix = "-reason"
)

// ByMistake stands for the author of the marks that hold a host's role after a membership.MarkMistake.
const ByMistake = "a mistake on its Node"

// maxReason bounds a reason, in bytes.
const maxReason = 500

// parseMark reads from a Node's annotations whether the owner has made the host eligible or pinned. After a mistake it
// guesses nothing: the host is pinned and ineligible, so that its role stays.
func parseMark(node meta.PartialObjectMetadata) membership.Mark {
	if m := findMistake(node); m != nil {
		hold := membership.Say{By: ByMistake, Reason: m.String()}
		pin := hold
		pin.Value = true
		return membership.Mark{Eligible: &hold, Pinned: &pin}
	}
	return membership.Mark{Eligible: parseMarkAnnotation(node, Eligible), Pinned: parseMarkAnnotation(node, Pinned)}
}

// parseMarkAnnotation reads one annotation that is true or false, with its reason and its author.
// It returns nil if the Node does not have it.
func parseMarkAnnotation(node meta.PartialObjectMetadata, name string) *membership.Say {
	value, ok := node.Annotations[name]
	if !ok {
		return nil
	}
	s := &membership.Say{Value: value == "true", Reason: clipLine(node.Annotations[name+reasonSuffix])}
	s.By, s.At = findAnnotationAuthor(node, name)
	return s
}

// findAnnotationAuthor returns which program wrote an annotation and when, if the Node's managed fields
// show that. They do not name people.
func findAnnotationAuthor(node meta.PartialObjectMetadata, name string) (by string, at time.Time) {
	for _, f := range node.ManagedFields {
		if f.FieldsV1 != nil && strings.Contains(f.FieldsV1.GetRawString(), `"f:`+name+`":`) && f.Time != nil {
			return clipLine(f.Manager) + " on its Node", f.Time.UTC()
		}
	}
	return "its Node", time.Time{}
}

// clipLine turns a text into one line of at most maxReason bytes.
func clipLine(s string) string { return text.Cut(text.Line(s), maxReason) }
