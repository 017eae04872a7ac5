package main

import (
	"slices"
	"strings"
	"testing"

	"suffrage/internal/host/container"
)

func TestMessagesInAContainer(t *testing.T) {
	t.Setenv("SUFFRAGE_CONTAINER", "1")
	run := func(args ...string) string {
		var out strings.Builder
		runAs(t.Context(), "suffrage", args, &out, &out)
		return out.String()
	}
	if got := run("init", "--from", "own", "--for-k3s"); !strings.Contains(got, "then run: docker compose exec suffrage suffrage init") {
		t.Errorf("an error says: %s", got)
	}
	if got := run("help", "init"); strings.Contains(got, "docker compose") {
		t.Errorf("the help was translated: %s", got)
	}
}

func TestEveryCommandIsTranslated(t *testing.T) {
	var names []string
	for _, c := range newRoot().Commands() {
		names = append(names, c.Name())
	}
	if slices.Sort(names); !slices.Equal(names, container.Commands) {
		t.Errorf("container.Commands has\n%v, want\n%v", container.Commands, names)
	}
}
