package kube

import (
	"strconv"
	"strings"
	"time"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/advice"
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

// maxReason bounds a reason, in bytes.
const maxReason = 500

// parseMark reads from a Node's annotations whether the owner has made the host eligible or pinned.
func parseMark(node meta.PartialObjectMetadata) (m membership.Mark, err error) {
	if m.Eligible, err = parseMarkAnnotation(node, Eligible); err != nil {
		return membership.Mark{}, err
	}
	m.Pinned, err = parseMarkAnnotation(node, Pinned)
	if err != nil {
		return membership.Mark{}, err
	}
	return m, nil
}

// parseMarkAnnotation reads one annotation that must be true or false, with its reason and its author.
// It returns nil if the Node does not have it.
func parseMarkAnnotation(node meta.PartialObjectMetadata, name string) (*membership.Say, error) {
	value, ok := node.Annotations[name]
	if !ok {
		return nil, nil
	}
	if value != "true" && value != "false" {
		return nil, advice.Errorf("kube: Node %s: annotation %s is %s; true or false: set it again with '%s', or remove it with '%s-'",
			node.Name, name, strconv.Quote(text.Cut(value, 50)), advice.Run("kubectl annotate --overwrite node %s %s=…", node.Name, name), name)
	}
	s := &membership.Say{Value: value == "true", Reason: clipLine(node.Annotations[name+reasonSuffix])}
	s.By, s.At = findAnnotationAuthor(node, name)
	return s, nil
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
