package config

import (
	"encoding"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/strict"
	"suffrage/internal/base/text"
)

// On a command line a value is one word: a list has commas, and an int64 is a size such as 4GiB.

// Values returns all values of the struct that from points to, by dotted key.
func Values(from any) map[string]string {
	values := map[string]string{}
	for key, v := range leavesOf(reflect.ValueOf(from).Elem()) {
		values[key] = format(v)
	}
	return values
}

// Set gives one key of the struct a value. It does not call Validate.
func Set(into any, key, value string) error {
	_, err := set(into, key, value)
	return err
}

// set also returns the value as a file would have it.
func set(into any, key, value string) (*yaml.Node, error) {
	all := leavesOf(reflect.ValueOf(into).Elem())
	v, known := all[key]
	if !known {
		return nil, UnknownKey(key, slices.Sorted(maps.Keys(all)))
	}
	if len(value) > maxValue || text.Line(value) != value {
		return nil, Problem{key, fmt.Sprintf("%.40q", value), fmt.Sprintf("one line of at most %d bytes", maxValue)}
	}
	n, w := nodeOf(v.Type(), value), &walk{lines: map[string]int{}}
	if w.value(n, v, key); len(w.problems) > 0 {
		e := w.problems[0].(*Error)
		return nil, fmt.Errorf("%s: %s", key, sentence(e.What, e.Found, e.Allowed))
	}
	return n, nil
}

// maxValue bounds a value on a command line, in bytes.
const maxValue = 2000

// UnknownKey is the error for a key that is none of the known ones.
func UnknownKey(key string, known []string) error {
	return advice.Errorf("%.80q: %s '%s' prints all keys", key, strict.Guess(key, known), advice.Run("suffrage config example"))
}

// leavesOf returns the fields that hold values, by dotted key.
func leavesOf(v reflect.Value) map[string]reflect.Value {
	all := map[string]reflect.Value{}
	addLeaves(all, v, "")
	return all
}

func addLeaves(all map[string]reflect.Value, v reflect.Value, key string) {
	if _, own := v.Addr().Interface().(encoding.TextUnmarshaler); own || v.Kind() != reflect.Struct {
		all[key] = v
		return
	}
	fields, _ := fieldsOf(v)
	for name, field := range fields {
		addLeaves(all, field, join(key, name))
	}
}

func format(v reflect.Value) string {
	switch {
	case v.Type() == sizeType:
		return Size(v.Int())
	case v.Kind() == reflect.Slice:
		items := make([]string, v.Len())
		for i := range items {
			items[i] = format(v.Index(i))
		}
		return strings.Join(items, ",")
	}
	return fmt.Sprint(v.Interface())
}

func nodeOf(t reflect.Type, value string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: value}
	switch t.Kind() {
	case reflect.Slice:
		n = &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for _, item := range strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' }) {
			n.Content = append(n.Content, nodeOf(t.Elem(), item))
		}
	case reflect.String:
		n.Tag = "!!str"
	}
	return n
}
