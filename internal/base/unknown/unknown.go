// Package unknown keeps the fields that a later version of Suffrage has added to a stored JSON record, when this version
// changes that record.
package unknown

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// Keep returns the JSON of changed, with the fields of stored that its type does not know. stored is the same record before
// the change. Pass nil for a new record. An unreadable one has no fields to keep.
//
// An object that the change has removed loses its unknown fields too. An element of a list keeps them if it is unchanged, or
// if it has the same position and the same first field, which is usually its name.
func Keep[T any](stored []byte, changed T) (json.RawMessage, error) {
	next, err := json.Marshal(changed)
	if err != nil {
		return nil, err
	}
	var old T
	if json.Unmarshal(stored, &old) != nil {
		return next, nil
	}
	known, err := json.Marshal(old)
	if err != nil {
		return nil, err
	}
	return json.Marshal(merge(stored, known, next))
}

// merge returns next, with what stored has and known lacks. known is stored as this version would write it. The result
// consists of maps, slices and json.RawMessage.
func merge(stored, known, next json.RawMessage) any {
	if len(stored) == 0 || bytes.Equal(stored, known) {
		return next
	}
	switch next[0] {
	case '{':
		return mergeFields(parse[object](stored), parse[object](known), parse[object](next))
	case '[':
		return mergeElements(parse[list](stored), parse[list](known), parse[list](next))
	}
	return next
}

type (
	object = map[string]json.RawMessage
	list   = []json.RawMessage
)

// parse returns nil if the value is missing, or of another kind.
func parse[T object | list](value json.RawMessage) (parts T) {
	_ = json.Unmarshal(value, &parts)
	return parts
}

func mergeFields(stored, known, next object) map[string]any {
	merged, knownNames := map[string]any{}, slices.Collect(maps.Keys(known))
	for name, value := range stored {
		// encoding/json ignores case, so a cleared field could come back under another spelling.
		if !slices.ContainsFunc(knownNames, func(k string) bool { return strings.EqualFold(k, name) }) {
			merged[name] = value
		}
	}
	for name, value := range next {
		merged[name] = merge(stored[name], known[name], value)
	}
	return merged
}

func mergeElements(stored, known, next list) []any {
	known = known[:min(len(known), len(stored))]
	merged := make([]any, len(next))
	for i, value := range next {
		if j := slices.IndexFunc(known, func(k json.RawMessage) bool { return bytes.Equal(k, value) }); j >= 0 {
			merged[i], known[j] = stored[j], nil
		}
	}
	for i, value := range next {
		switch {
		case merged[i] != nil:
		case i < len(known) && known[i] != nil && firstField(known[i]) == firstField(value):
			merged[i] = merge(stored[i], known[i], value)
		default:
			merged[i] = value
		}
	}
	return merged
}

// firstField returns the text of an object up to the end of its first field, or "" for any other value.
func firstField(value json.RawMessage) string {
	d := jsontext.NewDecoder(bytes.NewReader(value))
	if open, _ := d.ReadToken(); open.Kind() != '{' {
		return ""
	}
	_, _ = d.SkipValue(), d.SkipValue() // its name and its value; an empty object has neither
	return string(value[:d.InputOffset()])
}
