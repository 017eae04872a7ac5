package life

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// intent has the values that each of the owner's choices may have, by keys such as "mode" or "pinned h1". After a
// command that failed or was interrupted, both the old and the new value are right.
type intent map[string][]string

// marks gives the key and the value that each marking command sets.
var marks = map[string][2]string{
	"eligible": {"eligible", "true"}, "ineligible": {"eligible", "false"},
	"pin": {"pinned", "true"}, "unpin": {"pinned", "false"},
	"witness": {"witness", "true"}, "unwitness": {"witness", "false"},
}

// note takes a line that the owner has typed.
func (in intent) note(line string, succeeded bool) {
	set := func(key, value string, surely bool) {
		if surely {
			in[key] = []string{value}
		} else if in[key] != nil && !slices.Contains(in[key], value) {
			in[key] = append(in[key], value)
		}
	}
	_, rest, _ := strings.Cut(line, "suffrage ")
	w := append(strings.Fields(rest), "", "", "", "")
	switch mark, isMark := marks[w[1]]; {
	case w[0] == "mode" && slices.Contains(modes, w[1]):
		set("mode", w[1], succeeded)
	case w[0] == "pause" || w[0] == "resume":
		set("paused", fmt.Sprint(w[0] == "pause"), succeeded)
	case w[0] == "target": // in dry-run it only shows a plan
		set("target", w[1], false)
	case w[0] == "host" && isMark:
		set(mark[0]+" "+w[2], mark[1], succeeded)
	case w[0] == "host" && w[1] == "replace": // the new host of that name gets the vote
		in.forget(w[2])
	case w[0] == "config" && w[1] == "set" && w[2] != "--local":
		set(w[2], w[3], succeeded)
	case w[0] == "config" && w[1] == "unset" && w[2] != "--local":
		set(w[2], unset, succeeded)
	}
}

const (
	unset       = "unset"
	duringPause = "during a pause"
)

// restraint says why the controller must begin no operation by itself. It returns "" if the owner may have allowed that.
func (in intent) restraint() string {
	switch mode := in["mode"]; {
	case mode != nil && !slices.Contains(mode, "active"):
		return "in mode " + strings.Join(mode, " or ")
	case slices.Equal(in["paused"], []string{"true"}):
		return duringPause
	}
	return ""
}

// forget drops the marks of a host that begins anew.
func (in intent) forget(host string) {
	maps.DeleteFunc(in, func(key string, _ []string) bool { return strings.HasSuffix(key, " "+host) })
}

// check returns what has changed unasked. From then on the present values count.
func (in intent) check(now map[string]string) (changed []string) {
	for _, key := range slices.Sorted(maps.Keys(now)) {
		if allowed := in[key]; allowed != nil && !slices.Contains(allowed, now[key]) {
			changed = append(changed, fmt.Sprintf("%s is %s, but the owner left it at %s", key, now[key], strings.Join(allowed, " or ")))
		}
	}
	clear(in)
	for key, value := range now {
		in[key] = []string{value}
	}
	return changed
}
