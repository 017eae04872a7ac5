// Package apart runs a test in a process of its own, beside other such tests.
//
// The fleets of a suite all use the same addresses and ports. With a process each, they can have a network
// namespace each. go test first runs the other tests of a package, one at a time. Then it runs these, as
// many at once as the cores have time for, and as -parallel allows.
package apart

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// variable names the test that a process was started for.
const variable = "SUFFRAGE_TEST_APART"

// Inside reports whether this package started this process.
func Inside() bool { return os.Getenv(variable) != "" }

// Run is RunAlone beside other tests.
func Run(t *testing.T, prepare func(*exec.Cmd)) {
	t.Helper()
	t.Parallel()
	defer awaitRoom()()
	RunAlone(t, prepare)
}

// RunAlone runs a top-level test again in a new process, and gives t its output and its result. prepare may
// change the command, for example to give it namespaces. The caller then returns from the test.
// For a subtest the process runs its top-level test, and prepare has to tell that one what to do.
func RunAlone(t *testing.T, prepare func(*exec.Cmd)) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, arguments(t)...)
	cmd.Env = append(os.Environ(), variable+"="+t.Name())
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	prepare(cmd)
	output, input := io.Pipe()
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = input, input, time.Minute
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // the parent-death signal is the thread's
		ended <- cmd.Run()
		input.Close()
	}()
	verdict := relay(t.Output(), output, topLevelName(t))
	switch err := <-ended; {
	case err != nil:
		t.Errorf("the process of this test failed: %v", err)
	case verdict == "SKIP":
		t.SkipNow() // the last message is the reason
	case verdict != "PASS":
		t.Error("the process of this test ended without running it")
	default:
		used := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		t.Logf("processor time: %v", used.Round(time.Second))
	}
}

func topLevelName(t *testing.T) string {
	name, _, _ := strings.Cut(t.Name(), "/")
	return name
}

// arguments select the test, and the same parts of it as this process was told to run.
func arguments(t *testing.T) []string {
	pattern := "^" + regexp.QuoteMeta(topLevelName(t)) + "$"
	if _, parts, found := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); found {
		pattern += "/" + parts
	}
	args := []string{"-test.v", "-test.run=" + pattern}
	if deadline, found := t.Deadline(); found {
		// It ends first, so that its goroutines are printed.
		args = append(args, fmt.Sprint("-test.timeout=", time.Until(deadline)*99/100))
	}
	return args
}

// relay copies the output of a test, and returns its verdict. It leaves out the lines that go test prints
// again for the caller.
func relay(to io.Writer, from io.Reader, test string) (verdict string) {
	frame := regexp.MustCompile(`^(?:--- (PASS|FAIL|SKIP): |=== [A-Z]+ +)` + regexp.QuoteMeta(test) + `\s`)
	for lines := bufio.NewReader(from); ; {
		line, err := lines.ReadString('\n')
		if m := frame.FindStringSubmatch(line); m != nil {
			verdict += m[1]
		} else if line != "PASS\n" && line != "FAIL\n" {
			fmt.Fprint(to, strings.TrimPrefix(line, "    "))
		}
		if err != nil {
			return verdict
		}
	}
}
