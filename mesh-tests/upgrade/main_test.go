package upgrade

import (
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// here is the root of this tree.
const here = "../.."

// released is the folder that released.sh made of the last release.
func released(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("SUFFRAGE_RELEASED")
	if dir == "" {
		t.Skip("SKIPPED, nothing was proven: SUFFRAGE_RELEASED is not set: make upgrade-test")
	}
	return dir
}

// programs are the released one and this tree's.
func programs(t *testing.T) (old, new string) {
	t.Helper()
	return filepath.Join(released(t), "suffrage"), os.Getenv("SUFFRAGE_BIN")
}

// lost compares two JSON values. It names what the old one has and the new one has not, or
// has otherwise. More keys are no loss. Below a key of skip nothing is compared.
func lost(path string, old, new any, skip ...string) (out []string) {
	switch old := old.(type) {
	case map[string]any:
		new, ok := new.(map[string]any)
		if !ok {
			return []string{path + " is no object now"}
		}
		for _, key := range slices.Sorted(maps.Keys(old)) {
			value, there := new[key]
			switch {
			case slices.Contains(skip, key):
			case !there:
				out = append(out, fmt.Sprintf("%s.%s is gone, it was %v", path, key, old[key]))
			default:
				out = append(out, lost(path+"."+key, old[key], value, skip...)...)
			}
		}
	case []any:
		new, ok := new.([]any)
		if !ok || len(new) != len(old) {
			return []string{fmt.Sprintf("%s was %v, now %v", path, old, new)}
		}
		for i := range old {
			out = append(out, lost(fmt.Sprintf("%s[%d]", path, i), old[i], new[i], skip...)...)
		}
	default:
		if old != new {
			return []string{fmt.Sprintf("%s was %v, now %v", path, old, new)}
		}
	}
	return out
}
