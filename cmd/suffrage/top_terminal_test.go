package main

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/mesh-tests/pty"
)

// terminal is a pseudo-terminal with suffrage on it.
type terminal struct {
	*pty.Terminal
	t   *testing.T
	cmd *exec.Cmd
}

// onTerminal starts suffrage on a terminal of its own.
func onTerminal(t *testing.T, width, height int, env []string, args ...string) *terminal {
	t.Helper()
	cmd := exec.Command("suffrage", args...) // this test, called by that name
	cmd.Env = append(os.Environ(), env...)
	return &terminal{pty.Start(t, cmd, width, height), t, cmd}
}

var escapes = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]`)

// picture is the newest whole one, as somebody reads it.
func (x *terminal) picture() string {
	pictures := strings.Split(x.All(), "\x1b[H")
	for i := len(pictures) - 1; i > 0; i-- {
		if text, _, whole := strings.Cut(pictures[i], "\x1b[J"); whole {
			return escapes.ReplaceAllString(text, "")
		}
	}
	return ""
}

// shows waits until every text is in one picture.
func (x *terminal) shows(texts ...string) {
	x.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		now, missing := x.picture(), ""
		for _, s := range texts {
			if !strings.Contains(now, s) {
				missing = s
			}
		}
		switch {
		case missing == "":
			return
		case time.Now().After(end):
			x.t.Fatalf("never shown: %q in\n%s", missing, now)
		}
	}
}

// ends waits for the program's end and gives its exit code.
func (x *terminal) ends() int {
	x.t.Helper()
	select {
	case <-x.Done:
	case <-time.After(time.Minute):
		x.t.Fatalf("it does not end:\n%s", x.picture())
	}
	return x.cmd.ProcessState.ExitCode()
}

// top on a real terminal, with real etcd and an agent that does not run.
func TestTopOnATerminal(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	o := newOwner(t, c.Members[0])
	x := onTerminal(t, 100, 30, []string{"NO_COLOR=1"}, "top", "--config", o.settings, "--every", "1s")
	x.shows("suffrage top: fleet", "the only voter answers", "target: 3", "h1 leads", "> h1", "unknown", "only 1 voter", "q quit")
	x.Press("\r")
	x.shows("suffrage top: host h1", "its agent does not answer")
	x.Press("d")
	x.shows("suffrage top: decision", "waiting")
	x.Press("o")
	x.shows("suffrage top: operations", "no operation has ended yet")
	x.Press("?")
	x.shows("suffrage top: keys", "up, down or k, j")
	x.Press("\x1b")
	x.shows("suffrage top: fleet")
	x.Resize(40, 12)
	x.shows("more lines)")
	for _, line := range strings.Split(x.picture(), "\r\n") {
		if len([]rune(line)) > 40 {
			t.Errorf("on 40 columns a line of %d: %s", len([]rune(line)), line)
		}
	}
	x.Press("q")
	if code := x.ends(); code != exitOK {
		t.Errorf("q ends it with %d", code)
	}
	if !x.HasFirstMode() {
		t.Error("the terminal's mode is not what it was")
	}
	waitFor(t, "the screen from before is given back", func() bool {
		all := x.All() // what it wrote last may still be on its way
		return strings.HasPrefix(all, "\x1b[?1049h\x1b[?25l") && strings.HasSuffix(all, "\x1b[?25h\x1b[?1049l")
	})
	all := x.All()
	if strings.Contains(all, "\x1b[31m") || strings.Contains(all, "\x1b[1m") {
		t.Error("colours in spite of NO_COLOR")
	}

	x = onTerminal(t, 100, 30, nil, "top", "--config", o.settings)
	x.shows("> h1", "unknown")
	if !strings.Contains(x.All(), "\x1b[33m") {
		t.Error("no colours")
	}
	x.Press("\x03") // Ctrl-C
	if code := x.ends(); code != exitOK {
		t.Errorf("Ctrl-C ends it with %d", code)
	}
}

func TestTopNeedsATerminal(t *testing.T) {
	var out, notes bytes.Buffer
	for args, want := range map[string]string{"top": "needs a terminal", "top --every 1ms": "allowed are 1s to 1m0s", "top -o json": "suffrage status -o json"} {
		if code := run(t.Context(), strings.Fields(args), &out, &notes); code != exitUsage || !strings.Contains(notes.String(), want) {
			t.Errorf("%s: code %d, %s", args, code, notes.String())
		}
	}
}
