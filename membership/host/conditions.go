package host

import (
	"context"
	"errors"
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
