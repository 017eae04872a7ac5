package config

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/text"
)

// Edit returns a file's content with one key set. If value is nil, it removes the key or the section. schema
// points to the struct that the file is read into. Other lines and all comments stay. Edit does not call
// Validate, so that several edits can make one change.
func Edit(file string, data []byte, schema any, key string, value *string) ([]byte, error) {
	t := reflect.TypeOf(schema).Elem()
	data = text.UTF8(data)
	root, err := parse(file, data)
	if err != nil {
		return nil, err
	}
	// The old value may be the mistake that this edit corrects, so problems do not count here.
	want := reflect.New(t)
	if root != nil {
		(&walk{lines: map[string]int{}}).value(root, want.Elem(), "")
	}
	var leaf *yaml.Node
	if value == nil {
		err = unset(want.Elem(), key)
	} else {
		leaf, err = set(want.Interface(), key, *value)
	}
	if err != nil {
		return nil, err
	}
	e := editor{lines: slices.Collect(strings.Lines(string(data))), leaf: leaf}
	if n := len(e.lines); n > 0 && !strings.HasSuffix(e.lines[n-1], "\n") {
		e.lines[n-1] += "\n"
	}
	if root == nil {
		root = &yaml.Node{Kind: yaml.MappingNode, Column: 1}
	}
	refused := fmt.Errorf("%s: this command cannot edit %s as it is written there: change it with an editor", file, key)
	if !isBlock(root) || bytes.Count(data, []byte("\r")) != bytes.Count(data, []byte("\r\n")) || bytes.ContainsAny(data, "\u2028\u2029") {
		return nil, refused // the library would count other lines than the editor
	}
	e.edit(root, reflect.New(t).Elem(), strings.Split(key, "."))
	// YAML has many spellings. Nothing is written unless it means exactly what was asked for.
	edited, got := []byte(strings.Join(e.lines, "")), reflect.New(t)
	if root, err = parse(file, edited); root != nil {
		(&walk{lines: map[string]int{}}).value(root, got.Elem(), "")
	}
	if err != nil || e.err != nil || !maps.Equal(Values(got.Interface()), Values(want.Interface())) {
		return nil, refused
	}
	return edited, nil
}

// unset clears a key, or all keys of a section.
func unset(v reflect.Value, key string) error {
	all, found := leavesOf(v), false
	for name, leaf := range all {
		if name == key || strings.HasPrefix(name, key+".") {
			leaf.SetZero()
			found = true
		}
	}
	if !found {
		return UnknownKey(key, slices.Sorted(maps.Keys(all)))
	}
	return nil
}

// editor changes the lines of one entry. The library could write the whole file, but it drops blank lines and
// moves comments.
type editor struct {
	lines []string
	leaf  *yaml.Node // nil removes the key
	err   error
}

func isBlock(n *yaml.Node) bool {
	return n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle == 0
}

// indexOf returns the position of a key in a mapping, or -1.
func indexOf(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// edit descends while each key has lines of its own, and writes the last such entry anew.
func (e *editor) edit(mapping *yaml.Node, v reflect.Value, path []string) {
	fields, _ := fieldsOf(v)
	i, field, indent := indexOf(mapping, path[0]), fields[path[0]], mapping.Column-1
	if i < 0 {
		end := len(e.lines)
		if indent > 0 {
			end = e.end(mapping.Content[len(mapping.Content)-2])
		}
		e.lines = slices.Insert(e.lines, end, e.render(indent, path[0], e.change(nil, field, path[1:]))...)
		return
	}
	key, old := mapping.Content[i], mapping.Content[i+1]
	if len(path) > 1 && isBlock(old) {
		e.edit(old, field, path[1:])
		return
	}
	from, to := key.Line-1, e.end(key)
	trailing := append(takeComments(key), takeComments(old)...)
	entry := e.render(indent, path[0], e.change(old, field, path[1:]))
	if len(entry) > 0 && len(trailing) > 0 {
		entry[0], trailing = strings.TrimSuffix(entry[0], "\n")+" "+trailing[0]+"\n", trailing[1:]
	}
	comments := slices.DeleteFunc(slices.Clone(e.lines[from:to]), func(line string) bool { return !isComment(line) })
	for _, comment := range trailing {
		comments = append(comments, strings.Repeat(" ", indent)+comment+"\n")
	}
	e.lines = slices.Replace(e.lines, from, to, append(comments, entry...)...)
}

// change returns the node n with the leaf at the path, or nil if nothing is left.
func (e *editor) change(n *yaml.Node, v reflect.Value, path []string) *yaml.Node {
	if len(path) == 0 {
		return e.leaf
	}
	fields, names := fieldsOf(v)
	if n == nil || n.Kind != yaml.MappingNode {
		short := n
		n = &yaml.Node{Kind: yaml.MappingNode}
		if list, ok := shortOf(v); ok && short != nil && !isNull(short) {
			if short.Kind != yaml.SequenceNode {
				short = &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle, Content: []*yaml.Node{short}}
			}
			name := names[slices.IndexFunc(names, func(name string) bool { return fields[name].Addr().Equal(list.Addr()) })]
			n.Content = []*yaml.Node{{Kind: yaml.ScalarNode, Value: name}, short}
		}
	}
	i := indexOf(n, path[0])
	if i < 0 {
		i, n.Content = len(n.Content), append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: path[0]}, nil)
	}
	if n.Content[i+1] = e.change(n.Content[i+1], fields[path[0]], path[1:]); n.Content[i+1] == nil {
		n.Content = slices.Delete(n.Content, i, i+2)
	}
	if len(n.Content) == 0 {
		return nil
	}
	return n
}

// end returns the index of the line after a key's entry. Comments and blank lines at its end belong to the next.
func (e *editor) end(key *yaml.Node) int {
	end := min(key.Line, len(e.lines))
	for i := end; i < len(e.lines); i++ {
		rest := strings.TrimLeft(e.lines[i], " ")
		indent := len(e.lines[i]) - len(rest)
		switch {
		case isComment(rest) || strings.TrimSpace(rest) == "":
		case indent >= key.Column || indent == key.Column-1 && strings.ContainsAny(rest[:1], "-]}"):
			end = i + 1
		default:
			return end
		}
	}
	return end
}

func isComment(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "#") }

// takeComments removes all comments from a node and its children. It returns those that follow a value on its line.
func takeComments(n *yaml.Node) (trailing []string) {
	if n.LineComment != "" {
		trailing = append(trailing, n.LineComment)
	}
	n.HeadComment, n.LineComment, n.FootComment = "", "", ""
	for _, child := range n.Content {
		trailing = append(trailing, takeComments(child)...)
	}
	return trailing
}

// render returns the lines of one entry, or none for a nil value.
func (e *editor) render(indent int, key string, value *yaml.Node) (lines []string) {
	if value == nil {
		return nil
	}
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	e.err = errors.Join(enc.Encode(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{{Kind: yaml.ScalarNode, Value: key}, value}}), enc.Close())
	for line := range strings.Lines(out.String()) {
		lines = append(lines, strings.Repeat(" ", indent)+line)
	}
	return lines
}
