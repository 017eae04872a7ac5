package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/fleet/settings"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference anew")

// docs/reference is what the program says of itself:
// go test ./cmd/suffrage -run TestReference -rewrite
func TestReferenceIsWhatTheProgramSays(t *testing.T) {
	for name, want := range map[string]string{"commands.md": commandPage(), "configuration.md": configurationPage()} {
		file := filepath.Join("../../docs/reference", name)
		if *rewrite {
			if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("%s is not what the code says (%v): go test ./cmd/suffrage -run TestReference -rewrite", file, err)
		}
	}
}

const generated = "<!-- Written by go test ./cmd/suffrage -run TestReference -rewrite; change the code, not this page. -->\n"

func commandPage() string {
	root := newRoot()
	all := visibleCommands(root)
	var b bytes.Buffer
	fmt.Fprintf(&b, `# Commands

%s
The `+"`--help`"+` of every command. Exit codes and the output of `+"`-o json`"+` are in [json.md](json.md).

All commands have these flags:

%s
| command | what it is for |
| --- | --- |
`, generated, fence(root.PersistentFlags().FlagUsages()))
	for _, c := range all {
		if !c.HasSubCommands() || c.Long != "" {
			fmt.Fprintf(&b, "| [`%s`](#%s) | %s |\n", strings.TrimPrefix(c.CommandPath(), "suffrage "), strings.ReplaceAll(c.CommandPath(), " ", "-"), c.Short)
		}
	}
	for _, c := range all {
		fmt.Fprintf(&b, "\n## %s\n\n%s", c.CommandPath(), fence(longHelp(c)))
		if !c.HasAvailableSubCommands() {
			fmt.Fprintf(&b, "\n%s", fence(c.UseLine()+"\n\n"+localFlagUsages(c)))
		}
		fmt.Fprintf(&b, "\nExample:\n\n%s", fence(unindent(c.Example)))
	}
	return b.String()
}

func configurationPage() string {
	return "# Configuration\n\n" + generated + `
The settings of a host are in ` + "`" + settings.DefaultPath + "`" + `. This is the output of ` + "`suffrage config example`" + `: every key with
its meaning and default. An unknown key is an error. To check your file, run ` + "`suffrage config check`" + `.

` + "```yaml\n" + strings.TrimRight(settings.Example, "\n") + "\n```\n"
}

func fence(text string) string { return "```text\n" + strings.Trim(text, "\n") + "\n```\n" }

func unindent(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString(strings.TrimPrefix(line, "  "))
	}
	return b.String()
}
