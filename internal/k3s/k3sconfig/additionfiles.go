package k3sconfig

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// addedDropIns are Suffrage's drop-ins in the order in which they are written. The carried settings come last, because
// that file completes a delivery.
var addedDropIns = []additions.Place{additions.DropIn, additions.Grade, additions.Carried}

// publicMode is for a drop-in without secrets. K3s's kubectl reads the drop-ins as its user, and warns three times about one
// that it cannot read.
const publicMode = 0o644

const (
	additionsHeader = "# Suffrage writes this file, and overwrites your edits. Change your own settings instead.\n"
	gradeHeader     = `# Written by Suffrage: an etcd-only server, which keeps its vote. To be whole again:
# suffrage regrade HOST full
`
	carriedHeader = `# Suffrage carried these settings from the other servers. It hides one while your own settings have a
# newer value. To drop one, delete its lines here. Suffrage removes this file when the host loses its vote.
`
)

// readAdditionFiles returns what Suffrage's files in K3s's directory of drop-ins have, whichever release wrote them.
func readAdditionFiles(dir string) (out additions.List, err error) {
	text, err := readSmallFile(filepath.Join(dir, additions.EnvironmentFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("host: K3s's settings: %w", err)
	}
	variables := environment{}
	variables.addFile(string(text), "")
	for _, flag := range addedVariables {
		if value := variables[flagVariables[flag]].Value; value != "" {
			out = append(out, additions.Addition{Flag: flag, Values: []string{value}, Place: additions.Environment})
		}
	}
	for _, place := range addedDropIns {
		file := filepath.Join(dir, string(place))
		items, err := newSettingsReader(Unit{}).decodeFile(file)
		if err != nil {
			return nil, fmt.Errorf("host: K3s's settings: %s: %w", file, err)
		}
		for _, item := range items {
			values, isList := item.Value.([]any)
			if !isList {
				values = []any{item.Value}
			}
			a := newAddition(place, formatFlagValue(item.Key), nil)
			for _, v := range values {
				a.Values = append(a.Values, formatFlagValue(v))
			}
			out = append(out, a)
		}
	}
	carried, err := readCarriedVariables(dir)
	return append(out, carried...), err
}

// newAddition takes a key as a drop-in spells it, such as "s" or "tls-san+".
func newAddition(place additions.Place, key string, values []string) additions.Addition {
	a := additions.Addition{Place: place, Values: values}
	key, a.Appends = strings.CutSuffix(key, "+")
	a.Flag, a.Alias = resolveAlias(key)
	return a
}

// writeAdditionFiles rewrites the files that have changed. A variable is written before the drop-ins, and removed after
// them. So after a crash K3s has the old or the new value, and never none. delivers says that carriedFile has to exist.
func writeAdditionFiles(f durable.Folder, present additions.List, r additions.Result, delivers bool) error {
	if err := saveHidden(f, r.Hidden); err != nil { // first, because the record that has them goes
		return err
	}
	if err := beginCarriedRecord(f, r); err != nil {
		return err
	}
	old, variables := present.In(additions.Environment), r.Additions.In(additions.Environment)
	both := slices.Concat(old, variables)
	if err := writeAdditionFile(f, additions.Environment, old, both, false); err != nil {
		return err
	}
	if err := writeCarriedVariables(f, present, r.Additions); err != nil {
		return err
	}
	for _, place := range addedDropIns {
		if err := writeAdditionFile(f, place, present.In(place), r.Additions.In(place), delivers && place == additions.Carried); err != nil {
			return err
		}
	}
	if err := writeAdditionFile(f, additions.Environment, both, variables, false); err != nil {
		return err
	}
	if err := finishCarriedRecord(f, r.Carried); err != nil {
		return err
	}
	return writeRecord(f, additionsRecord, r.Record)
}

func writeAdditionFile(f durable.Folder, place additions.Place, old, next additions.List, always bool) error {
	oldText, oldErr := renderAdditions(place, old)
	text, err := renderAdditions(place, next)
	switch err := cmp.Or(oldErr, err); {
	case err != nil, bytes.Equal(oldText, text) && !always:
		return err
	case len(next) == 0 && (place == additions.DropIn || place == additions.Grade):
		return f.Remove(string(place))
	}
	// A token is in a file of its own, but K3s has no such file for other secrets.
	for _, a := range next {
		if a.Flag == "token" || slices.ContainsFunc(a.Values, func(value string) bool { return mayBeSecret(a.Flag, value) }) {
			return f.WritePrivate(string(place), text)
		}
	}
	return f.Write(string(place), text, publicMode)
}

// renderAdditions returns the text of one of Suffrage's files.
func renderAdditions(place additions.Place, list additions.List) ([]byte, error) {
	text := []byte(additionsHeader)
	switch place {
	case additions.Environment:
		for _, flag := range addedVariables {
			if _, value := list.Find(flag); value != "" {
				text = fmt.Appendf(text, "%s=%q\n", flagVariables[flag], value)
			}
		}
		return text, nil
	case additions.Grade:
		text = []byte(gradeHeader)
	case additions.Carried:
		text, list = []byte(carriedHeader), slices.DeleteFunc(slices.Clone(list), isVariable)
		list = slices.SortedStableFunc(slices.Values(list), func(a, b additions.Addition) int { return cmp.Compare(a.Flag, b.Flag) })
	}
	return appendEntries(text, list)
}

// appendEntries appends the additions as keys of a K3s settings file.
func appendEntries(text []byte, list additions.List) ([]byte, error) {
	for _, a := range list {
		key, value := cmp.Or(a.Alias, a.Flag), any(a.Values)
		switch {
		case a.Appends:
			key += "+"
		case len(a.Values) != 1:
		case a.Values[0] == "true", a.Values[0] == "false":
			value = a.Values[0] == "true"
		default:
			value = a.Values[0]
		}
		entry, err := yaml.Marshal(map[string]any{key: value})
		if err != nil {
			return nil, fmt.Errorf("host: write the K3s setting %s: %w", a.Flag, err)
		}
		text = append(text, entry...)
	}
	return text, nil
}

// writeRecord stores a record if it has changed. It keeps the fields of later releases.
func writeRecord(f durable.Folder, name string, r any) error {
	old, _ := os.ReadFile(f.PathOf(name)) // ReadAdditions has checked it
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(old, &fields) // a damaged record is replaced
	known, err := json.Marshal(r)
	if err == nil {
		err = json.Unmarshal(known, &fields)
	}
	text, marshalErr := json.Marshal(fields)
	if err := cmp.Or(err, marshalErr); err != nil || bytes.Equal(old, text) {
		return err
	}
	return f.WritePrivate(name, text)
}

const hiddenHeader = `# These settings came from the other servers with this host's vote. Your own settings hid them when Suffrage left.
# K3s ignores this file. If your settings lose one of these keys, copy it to config.yaml.
`

// saveHidden adds to additions.HiddenFile, because an earlier leave may have written it.
func saveHidden(f durable.Folder, hidden additions.List) error {
	entries, err := appendEntries(nil, hidden)
	if err != nil || len(hidden) == 0 {
		return err
	}
	text, err := os.ReadFile(f.PathOf(additions.HiddenFile))
	if errors.Is(err, fs.ErrNotExist) {
		text, err = []byte(hiddenHeader), os.MkdirAll(f.PathOf(carriedDir), 0o700)
	}
	if err != nil || bytes.HasSuffix(text, entries) {
		return err
	}
	folder := f.At(f.PathOf(carriedDir))
	return folder.WritePrivate(filepath.Base(additions.HiddenFile), append(text, entries...))
}
