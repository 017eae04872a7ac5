package life

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// result is how a typed line has ended.
type result struct {
	printed string
	code    int
	// interrupted: a signal or a power cut ended it. disturbed: that, or another step ran beside it.
	interrupted, disturbed bool
}

func (r result) ok() bool { return r.code == 0 && !r.interrupted }

const (
	// reportSilence separates two reports of a command.
	reportSilence = 200 * time.Millisecond
	// After commandSilence without output the owner gives up, with Ctrl-C.
	commandSilence = 2 * time.Minute
	commandTimeout = 6 * time.Minute
)

// clearQuarantine is the advice that saves the owner an hour of waiting.
var clearQuarantine = regexp.MustCompile(`suffrage clear-quarantine h\d`)

// asOwner returns the script for a line. The docs have the owner run suffrage as its own user unless they say sudo,
// and systemctl as root. Beside K3s all runs as root. The hosts have no sudo.
func (h *host) asOwner(line string) string {
	if h.inDocker {
		line = strings.Replace(line, "systemctl ", "suffrage container service ", 1)
	}
	if strings.HasPrefix(line, "suffrage ") && !h.hasK3s {
		return "exec setpriv --reuid suffrage --regid suffrage --init-groups " + line
	}
	return "exec " + strings.TrimPrefix(line, "sudo ")
}

// terminal runs a line on a host. If step is not nil, it disturbs the command as that step says.
func (l *life) terminal(h *host, line string, step *Step) (r result) {
	clear(l.surveyed)
	l.transcribe("%s$ %s", h.Name(), line)
	if !h.Running() {
		return result{printed: h.Name() + " is off", code: -1}
	}
	screen, output, err := os.Pipe()
	l.must(err)
	defer screen.Close()
	shell, boot := h.Shell(h.asOwner(line)), h.Boots()
	shell.Stdout, shell.Stderr = output, output
	l.must(shell.Start())
	output.Close()

	var printed strings.Builder
	began, reports, last := time.Now(), 0, time.Time{}
	for buffer := make([]byte, 64<<10); ; {
		l.must(screen.SetReadDeadline(time.Now().Add(min(commandSilence, commandTimeout-time.Since(began)))))
		n, err := screen.Read(buffer)
		printed.Write(buffer[:n])
		if os.IsTimeout(err) {
			l.note("%s does not end, so the owner presses Ctrl-C", line)
			if !r.interrupted {
				l.judgeHang(h, line, printed.String())
			} else {
				l.fail("a command does not end after Ctrl-C: on %s: %s", h.Name(), line)
			}
			if h.Signal(shell, syscall.SIGINT); r.interrupted {
				h.Signal(shell, syscall.SIGKILL)
			}
			began, r.interrupted, r.disturbed = time.Now(), true, true
			continue
		}
		if err != nil {
			break
		}
		if advised := clearQuarantine.FindString(string(buffer[:n])); advised != "" && !runs(line, readOnly...) && !runs(line, "clear-quarantine") {
			l.terminal(h, advised, nil) // in a second terminal, because the command may wait for it
		}
		if time.Since(last) > reportSilence {
			reports++
		}
		last = time.Now()
		if step == nil || reports != step.At || r.disturbed || isLastReport(screen, &printed) {
			continue
		}
		l.note("at report %d: %s", reports, step.Then)
		l.disturbance, r.disturbed, r.interrupted = nil, true, true
		switch step.Then.Kind {
		case ctrlC:
			h.Signal(shell, syscall.SIGINT)
		case hangUp:
			h.Signal(shell, syscall.SIGHUP)
			screen.Close()
			_ = within(commandSilence, func() error { return failIf(h.Signal(shell, 0), "it still runs") })
			h.Signal(shell, syscall.SIGKILL)
		case powerFails:
			l.ownOutage = true
			h.SwitchOff()
			h.SwitchOn()
		default:
			r.interrupted = false
			l.runBeside(step.Then)
		}
		if step.Then.Kind == hangUp {
			break
		}
		began = time.Now()
	}
	_ = shell.Wait()
	r.printed, r.code = printed.String(), shell.ProcessState.ExitCode()
	if r.code != 0 && (r.code < 0 || !h.Running() || h.Boots() != boot) {
		r.interrupted, r.disturbed = true, true
	}
	l.transcribe("%s[exit code %d]", r.printed, r.code)
	return r
}

// inBackground types a line in a second terminal, and returns a function that waits for its end.
func (l *life) inBackground(h *host, line string) (wait func() result) {
	ended := make(chan result, 1)
	go func() {
		shell := h.Shell(fmt.Sprintf("timeout %.0f %s", commandTimeout.Seconds(), strings.TrimPrefix(line, "sudo ")))
		out, _ := shell.CombinedOutput()
		ended <- result{printed: string(out), code: shell.ProcessState.ExitCode()}
	}()
	return func() result {
		r := <-ended
		l.transcribe("%s$ %s\n%s[exit code %d]", h.Name(), line, r.printed, r.code)
		return r
	}
}

// printStatus returns the status on a host. Notes of its progress would come before its first line, so its standard
// error comes last.
func (l *life) printStatus(h *host) result {
	var notes strings.Builder
	shell := h.Shell(h.asOwner("suffrage status --exit-code"))
	shell.Stderr = &notes
	out, _ := shell.Output()
	r := result{printed: string(out) + notes.String(), code: shell.ProcessState.ExitCode()}
	l.transcribe("%s$ suffrage status --exit-code\n%s[exit code %d]", h.Name(), r.printed, r.code)
	return r
}

// isLastReport reads the rest of a report, and tells whether the command ends with it. Nothing can disturb it then.
func isLastReport(screen *os.File, printed *strings.Builder) bool {
	_ = screen.SetReadDeadline(time.Now().Add(reportSilence / 2))
	for buffer := make([]byte, 64<<10); ; {
		n, err := screen.Read(buffer)
		if printed.Write(buffer[:n]); err != nil {
			return !os.IsTimeout(err)
		}
	}
}

func failIf(condition bool, format string, args ...any) error {
	if condition {
		return fmt.Errorf(format, args...)
	}
	return nil
}
