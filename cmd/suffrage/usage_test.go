package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// A script that mistypes must not take the help for success.
func TestWrongWordsEndWithTwo(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{"no-such", "unknown command"},
		{"host elligible h4", `did you mean "eligible"`},
		{"upgrade", `did you mean "rollout"`}, // not regrade
		{"stop", `did you mean "pause" or "operations stop"`},
		{"backup", `did you mean "snapshot backup"`},
		{"restore", "sudo suffrage init --from FILE"},
		{"cluster restore", `did you mean "reset"?`},
		{"install", "To start a fleet on this host: sudo suffrage init"},
		{"install --k3s", "sudo suffrage init"},
		{"uninstall", "To take Suffrage off this host: sudo suffrage leave"},
		{"move", "To move a vote to a standby: suffrage swap OUT IN\n  → To move etcd's leader to another voter: suffrage lead HOST"},
		{"host move", "suffrage swap OUT IN"}, // not remove
		{"web", "http://127.0.0.1:7403/"},
		{"ui", "http://127.0.0.1:7403/"}, // not db
		{"mode on", `got "on"`},
		{"regrad", `did you mean "regrade"`},
		{"host", ""}, // asks for nothing: help, no mistake
		{"identity ca foo", "see: suffrage identity ca --help"},
		{"snapshot foo", "unknown command"},
		{"status x", "unknown command"},
		{"replay", "usage: suffrage replay FILE"},
		{"explain", "usage: suffrage explain HOST"},
		{"help no-such", "unknown command"},
		{"help host pin", ""},
		{"plan --nope", "unknown flag"},
		{"status -o yaml", "allowed are text and json"},
		{"identity init", "add --host NAME and --address IP"},
		{"demo --for -1s", "for -1s: allowed"},
		{"host pin h3 --reason a\x1b[31m", "printable"}, // it would colour everybody's terminal
		{"host pin h3 --by " + strings.Repeat("a", 501), "at most 500"},
		{"demo --slow h3", "HOST=DURATION"},
		{"swap h2", "usage: suffrage swap OUT IN"},
		{"swap h2 h2", "cannot take its own place"},
		{"swap h2 h5 --by controller", "no person"},
		{"swap h2 h5 --reason a\x1b[31m", "printable"},
		{"target many", "want a number of voters"},
		{"target 0", "want a number of voters"},
		{"target 3 5", "takes one number"},
		{"target 5 --by controller", "no person"},
		{"remove-dead", "usage: suffrage remove-dead HOST"},
		{"remove-dead h3 --yes", "unknown flag"}, // only the exact text will do
	} {
		var out, errs bytes.Buffer
		code := run(t.Context(), strings.Fields(test.args), &out, &errs)
		want := exitUsage
		if test.want == "" {
			want = exitOK
		}
		if code != want || !strings.Contains(errs.String(), test.want) {
			t.Errorf("suffrage %s: code %d, said %q; want %d and %q", test.args, code, errs.String(), want, test.want)
		}
	}
}

func TestEveryCommandShowsAnExample(t *testing.T) {
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		if c.Hidden || c.Name() == "help" || c.Name() == "completion" {
			return
		}
		if c.HasParent() && !strings.Contains(c.Example, c.CommandPath()) {
			t.Errorf("%s: its help has no example of it", c.CommandPath())
		}
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(newRoot())
}

// The page of exit codes has every one that the program ends with.
func TestExitCodesAreDocumented(t *testing.T) {
	page := contentOf(t, "../../docs/reference/json.md")
	for _, code := range []int{exitOK, exitFailed, exitUsage, exitFenced, exitLost, exitEdge, exitWrites} {
		if !strings.Contains(page, fmt.Sprintf("\n| %d | ", code)) {
			t.Errorf("docs/reference/json.md has no row for exit code %d", code)
		}
	}
}

// A --config that cannot be read is never ignored.
func TestConfigIsNeverIgnored(t *testing.T) {
	for _, c := range visibleCommands(newRoot()) {
		words := strings.TrimPrefix(c.CommandPath(), "suffrage ")
		if c.HasSubCommands() || slices.Contains(withoutSettings, words) {
			continue
		}
		err := errors.Join(c.ParseFlags([]string{"--config", "/nowhere/s.yaml"}), c.Root().PersistentPreRunE(c, nil))
		if exitCode(err) != exitUsage || !strings.Contains(err.Error(), "/nowhere/s.yaml") {
			t.Errorf("%s: %v", words, err)
		}
	}
}

// What -o is completed with is what a command takes, and all of it.
func TestFormsAreCompleted(t *testing.T) {
	for _, c := range visibleCommands(newRoot()) {
		if c.HasSubCommands() {
			continue
		}
		words := strings.Fields(c.CommandPath())[1:]
		var out, notes bytes.Buffer
		if code := run(t.Context(), append(append([]string{"__complete"}, words...), "-o", ""), &out, &notes); code != exitOK {
			t.Fatalf("%s: code %d: %s", c.CommandPath(), code, notes.String())
		}
		got := strings.Fields(out.String())
		want := []string{"text", "json", ":4"} // no files
		switch c.CommandPath() {
		case "suffrage man", "suffrage top":
			want = []string{"text", ":4"}
		case "suffrage report":
			want = []string{"text", "json", "table", "html", ":4"}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s -o is completed with %q, want %q", c.CommandPath(), got, want)
		}
		for _, form := range got[:len(got)-1] {
			root := newRoot()
			sub, _, err := root.Find(words)
			if err == nil {
				err = errors.Join(sub.ParseFlags([]string{"-o", form}), root.PersistentPreRunE(sub, nil))
			}
			if err != nil {
				t.Errorf("%s -o %s: %v", c.CommandPath(), form, err)
			}
		}
	}
}

// An answer that cannot be written is an error, also of commands that print line by line.
func TestFullDisk(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("SKIPPED: ", err)
	}
	defer full.Close()
	for _, command := range []string{"version", "help", "config example", "identity init --host h1 --address 10.0.0.1 --dir " + t.TempDir()} {
		var errs bytes.Buffer
		if code := run(t.Context(), strings.Fields(command), full, &errs); code != exitFailed || !strings.Contains(errs.String(), "no space left") {
			t.Errorf("suffrage %s: code %d, %q", command, code, errs.String())
		}
	}
}

// TestIdentityCheckLooksAtAllFiles: key, certificate and authorities belong together.
func TestIdentityCheckLooksAtAllFiles(t *testing.T) {
	dir := t.TempDir()
	do := func(want int, said, command string) string {
		t.Helper()
		var out, errs bytes.Buffer
		if code := run(t.Context(), strings.Fields(strings.ReplaceAll(command, "DIR", dir)), &out, &errs); code != want || !strings.Contains(out.String()+errs.String(), said) {
			t.Fatalf("suffrage %s: code %d, %s%s; want %d and %q", command, code, &out, &errs, want, said)
		}
		return out.String()
	}
	put := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	roster := "hosts:\n"
	for i, h := range []string{"h1", "h2"} {
		roster += do(exitOK, "", fmt.Sprintf("identity init --dir DIR/%s --host %s --address 10.0.0.%d", h, h, i+1))
	}
	for _, d := range []string{"h1", "h2", "ca", "next"} {
		if err := os.MkdirAll(filepath.Join(dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
		put(d+"/roster.yaml", roster)
	}
	do(exitOK, "", "identity ca init --dir DIR/ca")
	do(exitOK, "", "identity ca init --dir DIR/next")
	read := func(name string) string {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	for _, h := range []string{"h1", "h2"} {
		put(h+".csr", do(exitOK, "", "identity request --dir DIR/"+h))
		put(h+".crt", do(exitOK, "", "identity sign --dir DIR/ca DIR/"+h+".csr"))
	}
	put("h1/host.crt", read("h1.crt"))
	put("h1/ca.crt", read("next/ca.crt")+read("ca/ca.crt")) // while one replaces the other
	do(exitOK, "ok", "identity check --dir DIR/h1")
	do(exitOK, "not checked: whether h2 has the private key", "identity check --dir DIR/h1 --cert DIR/h2.crt")
	put("h2/host.crt", read("h2.crt"))
	if out := do(exitFailed, "not checked: the signer", "identity check --dir DIR/h2"); strings.Contains(out, "ok:") {
		t.Errorf("without a CA: %s", out)
	}
	put("h2/ca.crt", read("ca/ca.crt"))
	put("h2/host.key", "")
	do(exitFailed, "not checked: whether it belongs to this host's key", "identity check --dir DIR/h2")
	put("h1/host.crt", read("h2.crt"))
	do(exitFailed, "belongs to another key", "identity check --dir DIR/h1")
	put("h1/host.crt", read("h1.crt"))
	put("h1/ca.crt", read("ca/ca.crt")+read("next/ca.crt")[:300])
	do(exitFailed, "certificate 2 of 2 is cut off", "identity check --dir DIR/h1")
	put("h1/ca.crt", read("h1.crt"))
	do(exitFailed, "no authority", "identity check --dir DIR/h1")
}

func TestHelpFitsAScreen(t *testing.T) {
	help := func(args string) string {
		var out strings.Builder
		if code := run(t.Context(), strings.Fields(args), &out, t.Output()); code != exitOK {
			t.Errorf("suffrage %s: exit %d", args, code)
		}
		return out.String()
	}
	for _, args := range []string{"", "--help", "help"} {
		out := help(args)
		lines := strings.Split(out, "\n")
		wide := slices.ContainsFunc(lines, func(l string) bool { return len(l) > 80 })
		if wide || len(lines) > 24 || strings.Count(out, "\n  suffrage ") != 14 || !strings.Contains(out, "suffrage help all") ||
			!strings.Contains(out, " suffrage pause\n") || !strings.Contains(out, " suffrage operations undo\n") {
			t.Errorf("suffrage %s:\n%s", args, out)
		}
	}
	all := help("help all")
	for _, c := range newRoot().Commands() {
		if !strings.Contains(all, "\n  "+c.Name()+" ") {
			t.Errorf("help all lacks %s", c.Name())
		}
	}
}
