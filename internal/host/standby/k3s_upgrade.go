package standby

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/host/twinunit"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// FindUnappliedChanges returns the problems of a K3s that runs without something that the owner has given it: a new
// program, or variables. They block nothing.
func (h Host) FindUnappliedChanges(ctx context.Context) (all []fitness.K3sProblem, _ error) {
	if h.K3s == nil || !h.usesSystemd() || h.InContainer() {
		return nil, nil
	}
	restart, restartErr := h.findPendingRestart(ctx)
	ignored, ignoredErr := h.findIgnoredVariables(ctx)
	if err := errors.Join(restartErr, ignoredErr); err != nil {
		return nil, err
	}
	for _, problem := range []*fitness.K3sProblem{restart, ignored} {
		if problem != nil {
			all = append(all, *problem)
		}
	}
	return all, nil
}

// CheckUnappliedChanges returns those problems as warnings. Check reports a unit that cannot be read.
func (h Host) CheckUnappliedChanges(ctx context.Context) (out []Check) {
	problems, err := h.FindUnappliedChanges(ctx)
	if err != nil {
		return []Check{skipped("k3s", h.StripRoot(err.Error()))}
	}
	for _, p := range problems {
		out = append(out, warning("k3s", p.Text, p.Next))
	}
	return out
}

// findPendingRestart returns the problem of a K3s whose program was replaced after its start, or nil. K3s's installer leaves
// a host so if the fence refuses the unit that it restarts.
//
// It compares times, because the agent's sandbox cannot ask a running K3s for its version.
func (h Host) findPendingRestart(ctx context.Context) (*fitness.K3sProblem, error) {
	unit := h.presentUnit()
	if unit == "" {
		return nil, nil
	}
	f, err := h.Systemd.File(ctx, host.Systemd{Name: unit})
	if err != nil || f.Started.IsZero() || len(f.Program) == 0 {
		return nil, err
	}
	program := h.resolveProgram(twinunit.ProgramOf(f.Program))
	written := readWriteTime(h.underRoot(program))
	if !written.After(f.Started) || written.After(h.Now()) { // a time in the future is from another clock
		return nil, nil
	}

	// A host without a clock of its own may have started K3s before it knew the time.
	if f, err = h.Systemd.File(ctx, host.Systemd{Name: unit, AllProperties: true}); err != nil {
		return nil, err
	}
	if age, isKnown := readProcessAge(f.Properties); isKnown && h.Now().Sub(written) > age {
		return nil, nil
	}
	return &fitness.K3sProblem{Code: distro.RestartPending, Next: h.adviseRestartOf(unit).String(),
		Text: fmt.Sprintf("%s on %s is newer than the K3s that runs, so its upgrade is not finished", program, h.Entry.Name)}, nil
}

// readWriteTime returns when a file got its content, or the zero time. A package gives a new file an old date, so its creation
// counts too. The time of the last change alone would also count a new owner or label.
func readWriteTime(file string) time.Time {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, file, 0, unix.STATX_MTIME|unix.STATX_CTIME|unix.STATX_BTIME, &s) != nil {
		return time.Time{} // checkK3sVersion reports that
	}
	nanos := func(t unix.StatxTimestamp) int64 { return time.Unix(t.Sec, int64(t.Nsec)).UnixNano() }
	return time.Unix(0, min(nanos(s.Ctime), max(nanos(s.Mtime), nanos(s.Btime))))
}

// readProcessAge returns how long a unit's process has run, by the clock that nobody can set.
func readProcessAge(unit host.Properties) (age time.Duration, isKnown bool) {
	var now unix.Timespec
	started, err := strconv.ParseInt(strings.Join(unit["ExecMainStartTimestampMonotonic"], ""), 10, 64)
	if err != nil || unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) != nil {
		return 0, false
	}
	return time.Duration(now.Nano()) - time.Duration(started)*time.Microsecond, true
}

// adviseRestartOf restarts K3s in a unit. systemctl checks no quorum, so a voter's owner has to.
func (h Host) adviseRestartOf(unit string) advice.Text {
	restart := advice.Sudo("systemctl restart %s", unit).On(h.Entry.Name)
	if unit == h.ServerUnitName() {
		return advice.Textf("once all other voters answer, %s", restart)
	}
	return advice.From(restart)
}
