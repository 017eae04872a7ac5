package k3sconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	// K3s reads its files with this version. To it yes and on are true, and a key may occur twice.
	"go.yaml.in/yaml/v2"
)

// ReadSettings reads K3s's files, without the drop-ins named: config.yaml, then the drop-ins in dir,
// config.yaml.d, in the order of their names' bytes. A later file replaces an earlier one key by key,
// or adds to it with "key+" (pkg/configfilearg).
func ReadSettings(dir string, without ...string) (Settings, error) {
	r := newSettingsReader(Unit{})
	if err := r.addFolder(dir, without...); err != nil {
		return nil, err
	}
	return r.settings, nil
}

// ParseSettings is ReadSettings for files that are not on this host. It takes their contents by path.
func ParseSettings(dir string, contents map[string][]byte) (Settings, error) {
	r := newSettingsReader(Unit{})
	r.readFile = func(file string) ([]byte, error) { return contents[file], nil }
	files := slices.DeleteFunc(slices.Sorted(maps.Keys(contents)), func(file string) bool { return filepath.Dir(file) != dir || !isDropIn(file) })
	if err := r.addFiles(slices.Insert(files, 0, strings.TrimSuffix(dir, ".d"))); err != nil {
		return nil, fmt.Errorf("host: K3s's settings: %w", err)
	}
	return r.settings, nil
}

// isDropIn reports whether K3s reads a file of this name in its folder of drop-ins.
func isDropIn(name string) bool {
	ext := strings.ToLower(filepath.Ext(name))
	return ext == ".yaml" || ext == ".yml"
}

// addFolder reads config.yaml and then the drop-ins in dir, except those named.
func (r *settingsReader) addFolder(dir string, without ...string) error {
	files, err := listDropIns(dir, without...)
	if err == nil {
		err = r.addFiles(slices.Insert(files, 0, strings.TrimSuffix(dir, ".d")))
	}
	if err != nil {
		return fmt.Errorf("host: K3s's settings: %w", err)
	}
	return nil
}

// listDropIns returns the paths of the drop-ins in K3s's order, without those named.
func listDropIns(dir string, without ...string) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, d := range entries {
		if !d.IsDir() && isDropIn(d.Name()) && !slices.Contains(without, d.Name()) {
			files = append(files, filepath.Join(dir, d.Name()))
		}
	}
	return files, nil
}

// addFiles merges settings files as K3s does: a later key replaces an earlier one, and "key+" adds to it.
func (r *settingsReader) addFiles(files []string) error {
	values := Settings{}       // by the key as it is written: to K3s, s and server are different keys
	blank := map[string]bool{} // keys without a value: K3s drops that when it adds to a list
	for _, file := range files {
		items, err := r.decodeFile(file)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		for _, item := range items {
			key, adds := strings.CutSuffix(formatFlagValue(item.Key), "+")
			isPlain := !adds
			_, seen := values[key]
			if adds = adds && seen; !adds || blank[key] {
				values[key], r.plainValues[key] = nil, 0
			}
			blank[key] = !adds && item.Value == nil
			list, isList := item.Value.([]any)
			if !isList && (!adds || item.Value != nil) {
				list = []any{item.Value}
			}
			for _, v := range list {
				values[key] = append(values[key], Setting{Value: formatFlagValue(v), From: file})
			}
			if isPlain {
				r.plainValues[key] = len(values[key])
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		r.addKey(key, values[key])
	}
	return nil
}

// addKey adds the flags that K3s makes of a key: "--KEY=VALUE" for each value.
func (r *settingsReader) addKey(key string, values []Setting) {
	name, more, hasMore := strings.Cut(key, "=")
	flag, alias := resolveAlias(strings.TrimLeft(name, "-"))
	if strings.HasPrefix(name, "-") && IsKnownFlag(flag) && len(values) > 0 {
		r.noteRejected(values[0], fmt.Sprintf("the key %s in %s begins with a dash", name, values[0].From), "remove the dashes")
		return
	}
	for i := range values {
		if values[i].Alias = alias; hasMore {
			values[i].Value = more + "=" + values[i].Value
		}
	}
	r.settings[flag] = append(r.settings[flag], values...)
}

// decodeFile returns the keys of a file in order. A file that is not there has none.
func (r *settingsReader) decodeFile(file string) (items yaml.MapSlice, err error) {
	data, err := r.readFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		isOwnersDropIn := strings.HasSuffix(filepath.Dir(file), ".d") && filepath.Base(file) != carriedFile // Suffrage replaces that one
		if _, err := os.Readlink(file); err == nil && isOwnersDropIn {
			r.noteRejected(Setting{}, file+" is a link to a file that is not there", "remove that link")
		}
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	documents := yaml.NewDecoder(bytes.NewReader(data))
	switch err := documents.Decode(&items); {
	case errors.Is(err, io.EOF):
		return nil, nil
	case errors.As(err, new(*yaml.TypeError)): // its text quotes the file, which may have a secret
		return nil, errors.New("it has no keys with values")
	case err != nil:
		return nil, err
	}
	var next any
	if documents.Decode(&next) == nil && next != nil {
		r.noteIgnored("everything after the line --- in "+file, "remove that line, or what follows it")
	}
	if merged := findMergedKeys(data, items); len(merged) > 0 {
		r.noteIgnored("the merge key << in "+file+", and so "+strings.Join(merged, ", "), "write those keys without <<")
	}
	return items, nil
}

// findMergedKeys returns the flags that a file has only by "<<". The decoder drops them from a MapSlice.
func findMergedKeys(data []byte, items yaml.MapSlice) []string {
	var all map[string]any
	if !bytes.Contains(data, []byte("<<")) || yaml.Unmarshal(data, &all) != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(key string) bool {
		return !IsKnownFlag(key) || slices.ContainsFunc(items, func(i yaml.MapItem) bool { return formatFlagValue(i.Key) == key })
	})
}

// formatFlagValue returns the text that K3s makes of a YAML value. Of a list within a list it takes the first
// item.
func formatFlagValue(value any) string {
	if t, is := value.(time.Time); is {
		return t.Format(time.RFC3339)
	}
	if list, is := value.([]any); is {
		value = append(list, nil)[0]
	}
	if value == nil {
		return ""
	}
	return strings.TrimSpace(fmt.Sprint(value))
}
