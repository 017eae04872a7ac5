package config

import (
	"encoding"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/text"
)

var (
	decimal  = regexp.MustCompile(`^[-+]?(0|[1-9][0-9]*)$`)
	plainKey = regexp.MustCompile(`^[A-Za-z0-9_/-]+$`)
)

const (
	// maxText bounds a value with a type of its own (an address, a duration), whose error repeats it.
	maxText = 512
	// maxShown bounds what an error repeats of a file.
	maxShown = 64
)

// isTyped reports whether v is a plain number or switch.
func isTyped(v reflect.Value) bool {
	_, own := v.Addr().Interface().(encoding.TextUnmarshaler)
	return !own && (v.Kind() == reflect.Bool || v.CanInt() || v.CanUint() || v.CanFloat())
}

// isUnset reports whether a key has no value. A template writes "" for a number or a switch that it does not know.
func isUnset(n *yaml.Node, v reflect.Value) bool {
	return isNull(n) || n.Kind == yaml.ScalarNode && n.Value == "" && isTyped(v)
}

var switches = map[string]string{"true": "true", "yes": "true", "on": "true", "false": "false", "no": "false", "off": "false"}

// respell turns text that means a number or a switch into YAML's own spelling.
func respell(n *yaml.Node, v reflect.Value) {
	if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!str" || !isTyped(v) {
		return
	}
	plain := yaml.Node{Kind: yaml.ScalarNode, Value: strings.TrimSpace(n.Value)}
	if v.Kind() == reflect.Bool {
		plain.Value = switches[strings.ToLower(plain.Value)]
	}
	if size, ok := parseSize(plain.Value); ok && v.Type() == sizeType {
		plain.Value = strconv.FormatInt(size, 10)
	}
	if _, tags := wanted(v); strings.Contains(tags, plain.ShortTag()) {
		n.Value, n.Tag, n.Style = plain.Value, plain.ShortTag(), 0
	}
}

// scalar lets the library read one value. It is asked only for what a person means by the text:
// to the library 010 is eight.
func (w *walk) scalar(n *yaml.Node, v reflect.Value, key string) {
	respell(n, v)
	allowed, tags := wanted(v)
	tag := n.ShortTag()
	whole := v.CanInt() || v.CanUint()
	if n.Kind != yaml.ScalarNode || !strings.Contains(tags, tag) || whole && tag != "!!str" && !decimal.MatchString(n.Value) {
		w.refuse(n, key, describe(n), allowed)
		return
	}
	own, _ := v.Addr().Interface().(encoding.TextUnmarshaler)
	if own != nil && len(n.Value) > maxText {
		w.refuse(n, key, fmt.Sprintf("text of %d bytes", len(n.Value)), fmt.Sprintf("at most %d bytes", maxText))
		return
	}
	err := n.Decode(v.Addr().Interface())
	switch {
	case own != nil && err != nil:
		w.add(said(n, key, err))
	case err != nil && whole && tag != "!!str":
		w.refuse(n, key, text.Clip(n.Value, maxShown), span(v))
	case err != nil || v.CanFloat() && (math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0)):
		w.refuse(n, key, describe(n), allowed)
	}
}

// wanted is what a value may be, in words and as YAML's tags.
func wanted(v reflect.Value) (allowed, tags string) {
	const number = "!!int !!float"
	switch _, own := v.Addr().Interface().(encoding.TextUnmarshaler); {
	case own:
		return "one value", "!!str !!bool !!timestamp " + number
	case v.Kind() == reflect.String: // numbers and dates as they are written: the version 3.10 is not 3.1
		return "text (in quotes if it reads as something else)", "!!str !!timestamp " + number
	case v.Kind() == reflect.Bool:
		return "true or false", "!!bool"
	case v.Type() == sizeType:
		return "a size such as 512MiB or 4Gi, or a whole number of bytes", number
	case v.CanInt(), v.CanUint():
		return "a whole number in decimal", number
	case v.CanFloat():
		return "a number in decimal", number
	}
	panic(fmt.Sprintf("config: cannot read into a %s", v.Type()))
}

// span is the range of a type of whole numbers.
func span(v reflect.Value) string {
	bits := v.Type().Bits()
	if v.CanInt() {
		return fmt.Sprintf("a whole number from %d to %d", -1<<(bits-1), 1<<(bits-1)-1)
	}
	return fmt.Sprintf("a whole number from 0 to %d", uint64(1)<<bits-1)
}

// said gives the error of a type that reads its own text a place.
func said(n *yaml.Node, key string, err error) *Error {
	e := &Error{Line: n.Line, Key: key, Found: text.Clip(n.Value, maxShown), Allowed: err.Error(), err: err}
	if k, ok := errors.AsType[keyed](err); ok {
		_, e.Found, e.Allowed = k.Problem()
	} else if e.What = err.Error(); !strings.Contains(e.What, e.Found) {
		e.What = fmt.Sprintf("found %q: %v", e.Found, err)
	}
	return e
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

func describe(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "keys with values"
	case yaml.SequenceNode:
		return "a list"
	}
	switch n.ShortTag() {
	case "!!null":
		return "no value"
	case "!!str":
		return fmt.Sprintf("text %q", text.Clip(n.Value, maxShown))
	}
	return text.Clip(n.Value, maxShown)
}

// segment is a key as it stands in a dotted path: quoted where it would not be clear otherwise.
func segment(key string) string {
	short := text.Clip(key, maxShown)
	if !plainKey.MatchString(key) {
		return strconv.Quote(short)
	}
	return short
}
