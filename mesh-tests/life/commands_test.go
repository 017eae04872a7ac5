package life

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The reference page is generated, and a test of cmd/suffrage keeps it current.
func TestEveryCommandIsAStepOrHasAReason(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	var commands []string
	for _, heading := range regexp.MustCompile(`(?m)^## suffrage (.+)$`).FindAllStringSubmatch(string(page), -1) {
		commands = append(commands, heading[1])
	}
	excused := slices.Concat(append(slices.Collect(maps.Values(notSteps)), readOnly)...)
	var stepped []string
	for _, k := range kinds {
		if k.commands != "" {
			stepped = append(stepped, strings.Split(k.commands, ", ")...)
		}
	}
	for _, c := range commands {
		isGroup := slices.ContainsFunc(commands, func(other string) bool { return strings.HasPrefix(other, c+" ") })
		switch isStep, isExcused := slices.Contains(stepped, c), slices.Contains(excused, c); {
		case isStep && isExcused:
			t.Errorf("suffrage %s is a step: delete it from commands.go", c)
		case !isStep && !isExcused && !isGroup:
			t.Errorf("no life types suffrage %s: add a step to kinds.go, or a reason to commands.go", c)
		}
	}
	for _, c := range slices.Concat(stepped, excused) {
		if !slices.Contains(commands, c) {
			t.Errorf("there is no command suffrage %s", c)
		}
	}
}
