package main

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	"suffrage/mesh-tests/pty"

	"github.com/spf13/cobra"
)

func TestFoldedNotesFitAndKeepCommands(t *testing.T) {
	var notes strings.Builder
	root := newRoot()
	root.SetErr(&notes)
	root.SetIn(strings.NewReader(""))
	c, _, err := root.Find([]string{"host", "replace"})
	if err != nil {
		t.Fatal(err)
	}
	err = withFoldedNotes(func(c *cobra.Command, _ []string) error {
		progressOf(c)("Waiting for h2: its agent does not answer; if it is gone for good: sudo suffrage host replace h2")
		return confirmText(c, "replace h1")
	})(c, nil)
	if exitCode(err) != exitUsage {
		t.Errorf("exit code %d: %v", exitCode(err), err)
	}
	fmt.Fprintf(&notes, "suffrage: %v", err)
	for line := range strings.SplitSeq(notes.String(), "\n") {
		if len(line) > 80 {
			t.Errorf("%d columns: %s", len(line), line)
		}
	}
	for _, whole := range []string{"sudo suffrage host replace h2", `--confirm "replace h1"`} {
		if !strings.Contains(notes.String(), whole) {
			t.Errorf("no %q in:\n%s", whole, &notes)
		}
	}
}

func TestProgressFitsOnATerminal(t *testing.T) {
	ours, their := pty.Open(t)
	defer ours.Close()
	defer their.Close()
	c := &cobra.Command{}
	c.SetErr(their)
	progressOf(c)("23:47:27  rollout restart: 2 of 3 hosts done; data-uncompared(h2): wait for the next comparison")
	line, err := bufio.NewReader(ours).ReadString('\n')
	if want := "wait for the\r\n"; err != nil || !strings.HasSuffix(line, want) {
		t.Errorf("the first line is %q (%v), want it to end with %q", line, err, want)
	}
}
