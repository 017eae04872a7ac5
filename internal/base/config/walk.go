package config

import (
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/strict"
	"suffrage/internal/base/text"
)

// maxProblems bounds the report; a person mends a few and runs again.
const maxProblems = 50

// walk goes through the nodes of a file and the Go value beside them.
type walk struct {
	file     string
	lines    map[string]int // line of every key seen
	problems []error
	dropped  int
}

func (w *walk) add(e *Error) {
	e.File = w.file
	if len(w.problems) == maxProblems {
		w.dropped++
		return
	}
	w.problems = append(w.problems, e)
}

func (w *walk) refuse(n *yaml.Node, key, found, allowed string) {
	w.add(&Error{Line: n.Line, Key: key, Found: found, Allowed: allowed})
}

func (w *walk) err() error {
	slices.SortStableFunc(w.problems, func(a, b error) int {
		return cmp.Compare(a.(*Error).Line, b.(*Error).Line)
	})
	if w.dropped > 0 {
		w.problems = append(w.problems, fmt.Errorf("%s: and %d more problems", w.file, w.dropped))
	}
	return errors.Join(w.problems...)
}

func (w *walk) value(n *yaml.Node, v reflect.Value, key string) {
	w.lines[key] = n.Line
	if !w.plain(n, key) {
		return
	}
	if _, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		w.scalar(n, v, key)
		return
	}
	switch v.Kind() {
	case reflect.Struct, reflect.Map:
		w.keys(n, v, key)
	case reflect.Slice:
		w.list(n, v, key)
	default:
		w.scalar(n, v, key)
	}
}

// plain refuses what makes a line mean something that cannot be seen on it.
func (w *walk) plain(n *yaml.Node, key string) bool {
	switch {
	case n.Kind == yaml.AliasNode:
		w.refuse(n, key, "an alias (*"+segment(n.Value)+")", "the value itself, written out")
	case n.Anchor != "":
		w.refuse(n, key, "an anchor (&"+segment(n.Anchor)+")", "the value without it; write values out where they are used")
	case n.Style&yaml.TaggedStyle != 0:
		w.refuse(n, key, fmt.Sprintf("a tag (%q)", text.Clip(n.Tag, maxShown)), "the value without it")
	default:
		return true
	}
	return false
}

// keys reads a struct, or a map from text to text.
func (w *walk) keys(n *yaml.Node, v reflect.Value, key string) {
	if isNull(n) {
		return
	}
	if n.Kind != yaml.MappingNode {
		if list, ok := shortOf(v); ok {
			w.short(n, list, key)
			return
		}
		w.refuse(n, key, describe(n), "keys with values")
		return
	}
	var fields map[string]reflect.Value
	var names []string
	if v.Kind() == reflect.Struct {
		fields, names = fieldsOf(v)
	} else if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	first := make(map[string]int, len(n.Content)/2)
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, val := n.Content[i], n.Content[i+1]
		if k.Kind != yaml.ScalarNode || k.ShortTag() == "!!merge" || k.Anchor != "" || k.Style&yaml.TaggedStyle != 0 {
			w.refuse(k, key, "a key that is not plain text", "plain text as keys (no merge key <<, no anchor, alias or tag)")
			continue
		}
		path := join(key, segment(k.Value))
		field, known := fields[k.Value]
		line, twice := first[k.Value]
		first[k.Value] = k.Line
		switch {
		case twice:
			w.add(&Error{Line: k.Line, Key: path, Found: "the key again", Allowed: "each key once",
				What: fmt.Sprintf("key written twice; the first is on line %d, keep one of them", line)})
		case v.Kind() == reflect.Map:
			value := reflect.New(v.Type().Elem()).Elem()
			w.value(val, value, path)
			v.SetMapIndex(reflect.ValueOf(k.Value), value)
			w.lines[path] = k.Line
		case known && isUnset(val, field):
			w.plain(val, path)
		case known:
			w.value(val, field, path)
			w.lines[path] = k.Line // a value may start a line further down
		case len(w.problems) == maxProblems: // looking for the key that was meant takes time
			w.dropped++
		default:
			w.add(&Error{Line: k.Line, Key: path, Found: k.Value, Allowed: strings.Join(names, ", "), What: strict.Unknown(k.Value, names)})
		}
	}
}

func (w *walk) list(n *yaml.Node, v reflect.Value, key string) {
	if n.Kind != yaml.SequenceNode {
		w.refuse(n, key, describe(n), "a list")
		return
	}
	v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
	for i, item := range n.Content {
		w.value(item, v.Index(i), fmt.Sprintf("%s[%d]", key, i))
	}
}

// shortOf gives the list of a struct that may be written in place of its keys: `config:"short"`.
func shortOf(v reflect.Value) (list reflect.Value, ok bool) {
	if v.Kind() != reflect.Struct {
		return list, false
	}
	for i := range v.NumField() {
		if v.Type().Field(i).Tag.Get("config") == "short" {
			return v.Field(i), true
		}
	}
	return list, false
}

// short reads such a list, or its only item.
func (w *walk) short(n *yaml.Node, list reflect.Value, key string) {
	if n.Kind == yaml.SequenceNode {
		w.list(n, list, key)
		return
	}
	list.Set(reflect.MakeSlice(list.Type(), 1, 1))
	w.value(n, list.Index(0), key)
}

// fieldsOf gives a struct's fields by their YAML key, and the keys in the order of declaration.
func fieldsOf(v reflect.Value) (fields map[string]reflect.Value, names []string) {
	fields = map[string]reflect.Value{}
	for i := range v.NumField() {
		f := v.Type().Field(i)
		tag, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if tag == "-" || !f.IsExported() {
			continue
		}
		tag = cmp.Or(tag, strings.ToLower(f.Name)) // as yaml does
		fields[tag] = v.Field(i)
		names = append(names, tag)
	}
	return fields, names
}

// place gives what a Validate method returned a file and a line: that of the key, or of the nearest
// key above it that is written.
func (w *walk) place(err error) {
	for _, leaf := range leaves(err) {
		e := &Error{What: leaf.Error(), err: leaf}
		if k, ok := errors.AsType[keyed](leaf); ok {
			e.Key, e.Found, e.Allowed = k.Problem()
			e.What, e.Line, e.Found = "", w.line(e.Key), text.Clip(e.Found, maxText)
		}
		w.add(e)
	}
}

func (w *walk) line(key string) int {
	for {
		if line, ok := w.lines[key]; ok || key == "" {
			return line
		}
		key = key[:max(0, strings.LastIndexAny(key, ".["))]
	}
}
