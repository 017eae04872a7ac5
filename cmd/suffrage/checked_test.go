package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// Whatever a file says stays text, in every form of the answer and in what goes to stderr.
func TestFilesCannotActOnATerminal(t *testing.T) {
	const name, inJSON = "h3\x1b[2J\u009b1m\u202e\u00a0é", `h3\u001b[2J\u009b1m\u202e\u00a0é`
	dir := t.TempDir()
	write := func(file, like, old string) string {
		file = filepath.Join(dir, file)
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(like, old, `"`+inJSON+`"`)), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	recorded := contentOf(t, "../../membership/testdata/inputs/slow-voter.inputs.json")
	inputs := write("a.inputs.json", recorded, `"h3"`)
	bad := write("b.inputs.json", recorded, `"now"`)
	_, timeline, _ := strings.Cut(contentOf(t, "testdata/script/report.txtar"), "-- h1/20260101.timeline.jsonl --\n")
	timeline, _, _ = strings.Cut(timeline, "--")
	moments := write("a.jsonl", timeline, `"h3"`)
	for _, args := range []string{
		"decide -f " + inputs, "decide -o json -f " + inputs, "decide -f " + bad,
		"replay " + inputs, "replay -o json " + inputs, "replay " + bad,
		"report --from 2026-01-01 --to 2026-01-02 " + moments, "report --from 2026-01-01 --to 2026-01-02 -o html " + moments,
	} {
		var out, errs bytes.Buffer
		run(t.Context(), strings.Fields(args), &out, &errs)
		said := out.String() + errs.String()
		if said != text.Lines(said) {
			t.Errorf("suffrage %s prints more than text: %q", args, said)
		}
		if !strings.Contains(said, "[2J") {
			t.Errorf("suffrage %s does not show the name: %s", args, said)
		}
	}
	var out bytes.Buffer
	run(t.Context(), []string{"decide", "-o", "json", "-f", inputs}, &out, &out)
	var d membership.Decision
	if err := json.Unmarshal(out.Bytes(), &d); err != nil || d.Verdicts[2].Host != name {
		t.Errorf("the JSON has another name: %v\n%s", err, out.String())
	}
}

// A character that comes in two parts is whole.
func TestCharactersStayWhole(t *testing.T) {
	var out bytes.Buffer
	c := &safeWriter{Writer: &out}
	for _, b := range []byte("über 東京 ❤️\n") {
		if _, err := c.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	if out.String() != "über 東京 ❤️\n" {
		t.Errorf("got %q", out.String())
	}
}
