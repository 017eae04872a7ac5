// Package journal reads the past of a K3s server or an etcd from systemd's journal. It runs journalctl, and writes nothing.
//
// It does not trust the dates. A host without a battery begins each boot in the past, and a clock can step back. journalctl's --since
// would stop at the first such line. So clock.go dates each line, and the reading ends by that date.
package journal

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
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
	// maxBootList is in bytes. It has room for more boots than the time limit allows.
	maxBootList = 1 << 20
	// maxComplaint limits what is kept of journalctl's own errors, in bytes.
	maxComplaint = 400
)

// Query says what to read.
type Query struct {
	// Unit runs K3s's server or etcd.
	Unit string
	// Since is the time of the oldest line of interest. Zero means incident.Period ago, and then each boot in the journal is searched.
	Since time.Time
	// TimeLimit gives the reading more time than usual.
	TimeLimit time.Duration
	// Device is the one below the datastore, if it is known.
	Device string
	// Hide removes this host's own secrets from a text. It may be nil.
	Hide func(string) string
}

// Read reads the journal newest first, until the context ends or it reaches a limit. If there is nothing to read, the result says why.
func Read(ctx context.Context, q Query) incident.Past {
	ctx, cancel := context.WithTimeout(ctx, max(q.TimeLimit, timeLimit))
	defer cancel()

	r := newReading(q, cmp.Or(q.Since, time.Now().Add(-incident.Period)))
	hasEnded, err := r.run(ctx, q.listMatches())
	stoppedAtOldLine := err == nil && !hasEnded && !r.isFull
	if stoppedAtOldLine && q.Since.IsZero() {
		err = r.readOtherBoots(ctx, q)
	}

	switch {
	case r.hasUnit:
		past := r.reader.Past()
		past.Partial, past.TimedOut = past.Partial || err != nil, errors.Is(err, context.DeadlineExceeded)
		return past
	case ctx.Err() != nil:
		return incident.Past{Unread: "the journal did not answer in time", TimedOut: errors.Is(ctx.Err(), context.DeadlineExceeded)}
	case err != nil:
		return incident.Past{Unread: err.Error()}
	}
	return incident.Past{Unread: "the journal has no recent line of " + q.Unit}
}

// listMatches asks for the unit's own lines, for systemd's lines about it, and for the kernel's. Each of these also has to match
// more. journald sets the fields that begin with "_", so no other program can add a line.
func (q Query) listMatches(more ...string) []string {
	unit := strings.TrimSuffix(q.Unit, ".service") + ".service"
	return slices.Concat(
		[]string{"_SYSTEMD_UNIT=" + unit}, more, []string{"+", "_PID=1", "UNIT=" + unit}, more, []string{"+", "_TRANSPORT=kernel"}, more)
}

// bootID matches a boot in the journal.
var bootID = regexp.MustCompile(`(?m)^[0-9a-f]{32}$`)

// readOtherBoots reads what the first run has missed. journalctl orders the files of different boots by their dates, so one line of
// 1970 puts all lines before it in its file behind the oldest of the others.
func (r *reading) readOtherBoots(ctx context.Context, q Query) error {
	var list []byte
	err := runJournalctl(ctx, []string{"--field=_BOOT_ID"}, func(output io.Reader) bool {
		list, _ = io.ReadAll(io.LimitReader(output, maxBootList)) // the run's own error says more
		return len(list) < maxBootList
	})
	if err != nil {
		return ctx.Err() // the first run has still read all that it was asked for
	}

	for _, id := range bootID.FindAllString(string(list), -1) {
		b, arguments := cmp.Or(r.boots[id], &bootProgress{}), q.listMatches("_BOOT_ID="+id)
		if b.isDone || r.isFull {
			continue
		}
		if b.cursor != "" {
			arguments = append([]string{"--after-cursor=" + b.cursor}, arguments...)
		}

		if _, err := r.run(ctx, arguments); err != nil {
			return err
		}
	}
	return nil
}

// run reads entries newest first. It reports whether journalctl had no more.
func (r *reading) run(ctx context.Context, arguments []string) (hasEnded bool, err error) {
	format := []string{"--reverse", "--all", "--output=export", "--output-fields=MESSAGE,_TRANSPORT,_PID,PRIORITY"}
	err = runJournalctl(ctx, slices.Concat(format, arguments), func(output io.Reader) bool {
		hasEnded = readEntries(output, r.take)
		return hasEnded
	})
	return hasEnded, err
}

// runJournalctl passes the output to read, which reports whether it has read all. If not, the process is killed.
func runJournalctl(ctx context.Context, arguments []string, read func(io.Reader) bool) error {
	running, kill := context.WithCancel(ctx)
	defer kill()

	var complaint head
	cmd := exec.CommandContext(running, "journalctl", append([]string{"--no-pager"}, arguments...)...)
	cmd.Stderr, cmd.WaitDelay = &complaint, time.Second
	cmd.Env = append(os.Environ(), "SYSTEMD_COLORS=0", "LC_ALL=C")

	output, err := start(cmd)
	if errors.Is(err, exec.ErrNotFound) {
		return errors.New("this host has no journalctl")
	}
	if err != nil {
		return explainFailure("", err)
	}

	// A process that waits for a disk cannot be killed, so nothing here waits for its end beyond the limit.
	context.AfterFunc(running, func() { output.Close() })
	hasReadAll := read(output)
	if !hasReadAll {
		kill()
	}

	err = wait(ctx, cmd)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case !hasReadAll:
		return explainFailure(complaint.String(), nil)
	}
	return explainFailure(complaint.String(), err)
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

// explainFailure returns nil if journalctl has done what it was asked.
func explainFailure(complaint string, err error) error {
	// journalctl shows other users their own lines, and a hint.
	if strings.Contains(complaint, "insufficient permissions") || strings.Contains(complaint, "not seeing messages") {
		return errors.New("only root and the group systemd-journal may read the journal")
	}
	if err == nil {
		return nil
	}
	return errors.New("the journal cannot be read: " + strings.Join(strings.Fields(text.Line(cmp.Or(complaint, err.Error()))), " "))
}

// head keeps the start of what is written to it.
type head struct{ strings.Builder }

func (h *head) Write(p []byte) (int, error) {
	h.Builder.Write(p[:min(len(p), maxComplaint-h.Len())])
	return len(p), nil
}
