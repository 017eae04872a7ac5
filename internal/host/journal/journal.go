// Package journal reads the past of a K3s server or an etcd from systemd's journal. It runs journalctl, and writes nothing.
package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/text"
	"suffrage/internal/rules/incident"
)

const (
	// timeLimit ends the reading of a large journal, or of one on a disk that hangs. observe measures for a little longer.
	timeLimit = 40 * time.Second
	// lowPriority lets a struggling K3s go first, and keeps the reading out of a measurement beside it.
	lowPriority = 10
	// maxComplaint limits what is kept of journalctl's own errors, in bytes.
	maxComplaint = 400
)

const cannotRead = "the journal cannot be read: "

// Query says what to read.
type Query struct {
	// Unit runs K3s's server or etcd.
	Unit string
	// Since is the time of the oldest line of interest. Zero means incident.Period ago.
	Since time.Time
	// Device is the one below the datastore, if it is known.
	Device string
	// Hide removes this host's own secrets from a text. It may be nil.
	Hide func(string) string
}

// Read reads the journal newest first, until the context ends or it reaches a limit. If there is nothing to read, the result says why.
func Read(ctx context.Context, q Query) incident.Past {
	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()

	now := time.Now()
	var complaint head
	cmd := exec.CommandContext(ctx, "journalctl", q.arguments(now)...)
	cmd.Stderr, cmd.WaitDelay = &complaint, time.Second
	cmd.Env = append(os.Environ(), "SYSTEMD_COLORS=0", "LC_ALL=C")

	output, err := start(cmd)
	if errors.Is(err, exec.ErrNotFound) {
		return incident.Past{Unread: "this host has no journalctl"}
	}
	if err != nil {
		return incident.Past{Unread: cannotRead + text.Line(err.Error())}
	}

	// A process that waits for a disk cannot be killed, so nothing here waits for its end beyond the limit.
	context.AfterFunc(ctx, func() { output.Close() })
	reader := incident.NewReader(incident.Options{Unit: q.Unit, Now: now, Device: q.Device, Hide: q.Hide})
	hasUnit := readEntries(output, reader)

	past := reader.Past()
	if past.Partial {
		cancel()
	}
	err = wait(ctx, cmd)

	switch {
	case hasUnit:
		past.Partial = past.Partial || err != nil
		return past
	case ctx.Err() != nil:
		return incident.Past{Unread: "the journal did not answer in time"}
	}
	return incident.Past{Unread: explainSilence(q.Unit, complaint.String(), err)}
}

// arguments asks for the unit's own lines, for systemd's lines about it, and for the kernel's. journald sets the fields that begin
// with "_", so no other program can add a line.
func (q Query) arguments(now time.Time) []string {
	unit := strings.TrimSuffix(q.Unit, ".service") + ".service"
	since := cmp.Or(q.Since, now.Add(-incident.Period))
	return []string{
		"--no-pager", "--reverse", "--all", "--output=json", "--output-fields=MESSAGE,_TRANSPORT", fmt.Sprintf("--since=@%d", since.Unix()),
		"_SYSTEMD_UNIT=" + unit, "+", "_PID=1", "UNIT=" + unit, "+", "_TRANSPORT=kernel",
	}
}

func start(cmd *exec.Cmd) (io.ReadCloser, error) {
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	unix.Setpriority(unix.PRIO_PROCESS, cmd.Process.Pid, lowPriority) //nolint:errcheck // it also works with the usual priority
	return output, nil
}

func wait(ctx context.Context, cmd *exec.Cmd) error {
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// explainSilence says why the journal has given no line of the unit.
func explainSilence(unit, complaint string, err error) string {
	// journalctl shows other users their own lines, and a hint.
	if strings.Contains(complaint, "insufficient permissions") || strings.Contains(complaint, "not seeing messages") {
		return "only root and the group systemd-journal may read the journal"
	}
	if err != nil {
		return cannotRead + cmp.Or(strings.Join(strings.Fields(text.Line(complaint)), " "), err.Error())
	}
	return "the journal has no recent line of " + unit
}

// head keeps the start of what is written to it.
type head struct{ strings.Builder }

func (h *head) Write(p []byte) (int, error) {
	h.Builder.Write(p[:min(len(p), maxComplaint-h.Len())])
	return len(p), nil
}
