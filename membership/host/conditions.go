package host

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	godbus "github.com/godbus/dbus/v5"
)

// readConditionLines returns the lines that can prevent the unit's start.
func (c *connection) readConditionLines(ctx context.Context, p properties) ([]string, error) {
	var tests []assertion
	err := c.get(ctx, unitInterface, map[string]any{"Conditions": &tests})
	if _, unknown := errors.AsType[godbus.Error](err); err != nil && !unknown {
		return nil, err
	}
	return formatConditions(p.conditions, slices.Concat(tests, p.assertions)), nil
}

// formatConditions writes conditions as a unit file has them, but without quotes.
func formatConditions(commands []execCommand, tests []assertion) (lines []string) {
	for _, e := range commands {
		if !e.IgnoreFailure {
			lines = append(lines, "ExecCondition="+strings.Join(e.Args, " "))
		}
	}
	for _, t := range tests {
		line := t.Kind + "="
		if t.Trigger {
			line += "|"
		}
		if t.Negate {
			line += "!"
		}
		lines = append(lines, line+t.Param)
	}
	return lines
}

// hasPathAssertion reports whether an AssertPathExists= requires the path to exist, or to be absent, as
// mustExist says. A triggering assertion does not count, because any other one of those lets a start pass.
func (p properties) hasPathAssertion(path string, mustExist bool) bool {
	for _, a := range p.assertions {
		if a.Kind == "AssertPathExists" && a.Negate != mustExist && !a.Trigger && filepath.Clean(a.Param) == path {
			return true
		}
	}
	return false
}

// stopScript matches the script with which a unit stops itself. Its groups are the negation and the path of its test.
var stopScript = regexp.MustCompile(`^test (! )?-e "([^"]+)" \|\| exec timeout 3 systemctl stop \S+$`)

// hasPathCondition reports whether the unit refuses each start, and ends its restarts, unless the path exists, or is
// absent, as mustExist says. One ExecCondition= does both. K3s's units stop themselves instead, and test in ExecStartPre=.
func (p properties) hasPathCondition(path string, mustExist bool) bool {
	// systemd before 247 reports the program with its whole path.
	requires := func(e execCommand) bool {
		return !e.IgnoreFailure && len(e.Args) > 0 && filepath.Base(e.Args[0]) == "test" &&
			slices.EqualFunc(e.Args[1:], pathTestCommand(path, mustExist)[1:], func(is, want string) bool { return filepath.Clean(is) == want })
	}
	stops := func(e execCommand) bool {
		if len(e.Args) != 3 {
			return false
		}
		test := stopScript.FindStringSubmatch(e.Args[2])
		return test != nil && (test[1] == "") == mustExist && filepath.Clean(test[2]) == path
	}

	stopsItself := slices.ContainsFunc(p.conditions, stops) && slices.ContainsFunc(p.preStarts, requires)
	return stopsItself || slices.ContainsFunc(p.conditions, requires)
}

// pathTestCommand returns the command for ExecCondition= that requires the path to exist, or to be absent. If
// the program test is missing, the unit does not start.
func pathTestCommand(path string, mustExist bool) []string {
	if mustExist {
		return []string{"test", "-e", path}
	}
	return []string{"test", "!", "-e", path}
}
