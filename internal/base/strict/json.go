// Package strict reads JSON that a person may have edited: recorded inputs, timelines, orders, and
// what Suffrage keeps in etcd, in Kubernetes and on its hosts.
//
// encoding/json reads "MODE" as mode and keeps the last of two equal keys, so Suffrage could act on
// something else than what the person sees. go-json-experiment refuses both, and unknown keys. This
// package adds messages for people: the line, the key, what was found and what is allowed. Stored also accepts the keys
// that a later version may have added.
package strict

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"suffrage/internal/base/text"
)

// Error is the first problem of a JSON text.
type Error struct {
	Line int    // from 1
	Key  string // "view.members[0].id", empty for the whole
	What string
}

func (e *Error) Error() string {
	s := e.What
	if e.Key != "" {
		s = e.Key + ": " + s
	}
	if e.Line > 1 { // most values have one line
		s = fmt.Sprintf("line %d: %s", e.Line, s)
	}
	return s
}

// AtMost bounds how many values of type T there may be. Without it a list of {} takes hundreds of
// times the memory that it takes as text.
func AtMost[T any](most int) *json.Unmarshalers {
	n := 0
	return json.UnmarshalFromFunc(func(*jsontext.Decoder, *T) error {
		if n++; n > most {
			return tooMany(most)
		}
		return errors.ErrUnsupported // it is read as always
	})
}

type tooMany int

func (most tooMany) Error() string { return fmt.Sprintf("too many; at most %d are allowed", int(most)) }

// JSON reads exactly one value of at most that many bytes. Its errors are of type *Error.
func JSON(data []byte, most int, into any, bounds ...*json.Unmarshalers) error {
	return decode(data, most, into, json.RejectUnknownMembers(true), json.WithUnmarshalers(json.JoinUnmarshalers(bounds...)))
}

// Stored is JSON for a record that only Suffrage writes. It skips unknown keys, because a later version may have added them.
// Exception: a known key in another spelling, such as "MODE", is an error if it would change the result.
func Stored[T any](data []byte, most int, into *T) error {
	strictErr := JSON(data, most, into)
	if strictErr == nil {
		return nil
	}
	var exact, loose T
	if err := decode(data, most, &exact); err != nil {
		return err
	}
	if decode(data, most, &loose, json.MatchCaseInsensitiveNames(true)) != nil || !reflect.DeepEqual(exact, loose) {
		return strictErr
	}
	*into = exact
	return nil
}

func decode(data []byte, most int, into any, options ...json.Options) error {
	if len(data) > most {
		return &Error{What: fmt.Sprintf("%d bytes; at most %d are allowed", len(data), most)}
	}
	data = text.UTF8(data)
	// What Suffrage stored earlier was read with bytes that are no UTF-8 replaced.
	err := json.Unmarshal(data, into, append(options, jsontext.AllowInvalidUTF8(true))...)
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		if errors.Is(e, jsontext.ErrDuplicateName) {
			return At(data, string(e.JSONPointer), "key written twice; keep one of them")
		}
		return &Error{Line: line(data, e.ByteOffset), Key: key(e.JSONPointer), What: "not JSON: " + strings.TrimPrefix(e.Err.Error(), "jsontext: ")}
	}
	e, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return &Error{What: err.Error()}
	}
	found := &Error{Line: line(data, e.ByteOffset), Key: key(e.JSONPointer)}
	if errors.Is(e, json.ErrUnknownName) {
		found.What = Unknown(e.JSONPointer.LastToken(), keys(e.GoType))
		return found
	}
	if n, ok := errors.AsType[tooMany](err); ok {
		found.What = n.Error()
		return found
	}
	value, _ := jsontext.NewDecoder(bytes.NewReader(data[e.ByteOffset:]), jsontext.AllowInvalidUTF8(true)).ReadValue()
	shown, allowed := text.Line(text.Clip(string(value), 64)), wanted(e.GoType)
	if p, ok := errors.AsType[interface {
		error
		Problem() (key, found, allowed string)
	}](err); ok {
		_, _, allowed = p.Problem()
	}
	if _, ok := reflect.New(e.GoType).Interface().(encoding.TextUnmarshaler); ok && allowed == "" && value.Kind() != '"' {
		allowed = "text in quotes"
	}
	if allowed == "" { // a type that says everything itself
		found.What = e.Err.Error()
		return found
	}
	found.What = fmt.Sprintf("found %s; allowed: %s", shown, allowed)
	return found
}

// At is an error at one place of a JSON text, given as a JSON pointer: "/view/members/0/id".
func At(data []byte, pointer, what string) *Error {
	place := jsontext.Pointer(pointer)
	e := &Error{Line: 1, Key: key(place), What: what}
	d := jsontext.NewDecoder(bytes.NewReader(data), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	for {
		if _, err := d.ReadToken(); err != nil {
			return e
		}
		if d.StackPointer() == place {
			e.Line = line(data, d.InputOffset()) // the last one, where a key is written twice
		} else if e.Line > 1 && !place.Contains(d.StackPointer()) {
			return e
		}
	}
}

func line(data []byte, offset int64) int {
	data = bytes.TrimRight(data, "\n") // what is cut off ends on its last line
	return 1 + bytes.Count(data[:min(int(offset), len(data))], []byte("\n"))
}

// key writes a place as people do: view.members[0].id.
func key(place jsontext.Pointer) string {
	var b strings.Builder
	for step := range place.Tokens() {
		_, err := strconv.Atoi(step)
		switch {
		case err == nil:
			fmt.Fprintf(&b, "[%s]", step)
			continue
		case b.Len() > 0:
			b.WriteByte('.')
		}
		b.WriteString(text.Line(text.Clip(step, 64)))
	}
	return b.String()
}

// keys are those of a struct, as its JSON has them.
func keys(t reflect.Type) []string {
	var known []string
	for i := range t.NumField() {
		if name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ","); name != "" && name != "-" {
			known = append(known, name)
		}
	}
	return known
}

// wanted says in words what a Go type takes; nothing of types that say it themselves.
func wanted(t reflect.Type) string {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return "a time such as 2026-01-31T12:00:00Z"
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()), reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
		return ""
	}
	switch t.Kind() {
	case reflect.String:
		return "text in quotes"
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return "a whole number"
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return "a whole number, 0 or more"
	case reflect.Float32, reflect.Float64:
		return "a number"
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return "base64 text in quotes"
		}
		return "a list [...]"
	}
	return "keys with values {...}"
}
