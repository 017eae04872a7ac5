package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership"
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

// A host with systemd refuses, and the owner reads that in a container.
func TestRefusalsOfOtherHostsAreRenderedHere(t *testing.T) {
	const outside = "by 'sudo suffrage leave'"
	next := advice.Textf("%s: %s", outside, advice.Sudo("suffrage status"))
	var sent, got struct {
		Refusal membership.Refusal
		CA      admission.Refused
	}
	sent.Refusal.SetNext(next)
	sent.CA = admission.Refused{Text: next.Plain(), Parts: next}
	data, _ := json.Marshal(sent)
	if err := json.Unmarshal(data, &got); err != nil {
		t.Fatal(err)
	}
	advice.SetReader(&advice.Docker{})
	defer advice.SetReader(nil)
	var out strings.Builder
	view.PrintRefusals(&out, []membership.Refusal{got.Refusal}, time.Now())
	for _, said := range []string{out.String(), got.CA.Error()} {
		if !strings.Contains(said, outside+": docker compose exec suffrage suffrage status") {
			t.Errorf("it says: %s", said)
		}
	}
}
