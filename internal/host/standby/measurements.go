package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v3/disk"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
)

// reportTimeout limits the wait for this host's agent.
const reportTimeout = 3 * time.Second

// fetchReport returns what this host's agent has measured, or nil if it does not answer.
func (h Host) fetchReport(ctx context.Context) *fitness.Report {
	if h.Report == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	r, err := h.Report(ctx)
	if err != nil {
		return nil
	}
	return &r
}

// checkClock checks that this host's clock agrees with most peers, by its agent's pings. Without pings it asks
// the kernel whether the clock is synchronised.
func (h Host) checkClock(ctx context.Context) Check {
	const name = "time"
	set := fmt.Sprintf("set the clock by NTP: %s, or chrony", advice.Run("timedatectl set-ntp true"))
	var near, far []string
	if r := h.fetchReport(ctx); r != nil {
		for _, s := range r.Series {
			if s.Signal != fitness.Clock {
				continue
			}
			values := sortedRecentValues(s)
			if len(values) == 0 {
				continue
			}
			off := values[len(values)/2]
			text := fmt.Sprintf("%s %+d ms", s.Peer, int64(math.Round(off*1000)))
			if math.Abs(off) > fitness.ClockWarning {
				far = append(far, text)
			} else {
				near = append(near, text)
			}
		}
	}
	const by = "by its agent's pings: "
	switch {
	case len(far) > len(near):
		return wrong(name, by+"away from "+strings.Join(far, ", "), set)
	case len(near) > 0 && len(near) == len(far):
		return unknown(name, errors.New(by+"near "+strings.Join(near, ", ")+", away from "+strings.Join(far, ", ")+": whose clock is wrong cannot be told"))
	case len(near) > 0:
		return ok(name, by+"in step with "+strings.Join(near, ", "))
	}
	const kernel = "by the kernel, since no agent here has pinged a peer yet: "
	yes, err := h.Synchronised()
	switch {
	case err != nil:
		return unknown(name, fmt.Errorf("%s%w", kernel, err))
	case !yes:
		return missing(name, kernel+"nothing sets this clock", set)
	}
	return ok(name, kernel+"the clock is set by something")
}

// sortedRecentValues returns the measured values in the last window of a series, in ascending order.
func sortedRecentValues(s fitness.Series) (out []float64) {
	for _, m := range s.Samples[max(0, len(s.Samples)-fitness.WindowSize):] {
		if m.State == fitness.Measured {
			out = append(out, m.Value)
		}
	}
	slices.Sort(out)
	return out
}

// checkDisk checks that there is room for a full datastore and a snapshot of it, and that the agent's fsync
// probe works.
func (h Host) checkDisk(ctx context.Context) Check {
	const name = "disk"
	dir := h.Datastore
	usage, err := disk.Usage(h.underRoot(dir))
	for ; err != nil; usage, err = disk.Usage(h.underRoot(dir)) {
		if !errors.Is(err, fs.ErrNotExist) || dir == "/" || dir == "." {
			return unknown(name, &os.PathError{Op: "statfs", Path: dir, Err: err})
		}
		dir = filepath.Dir(dir)
	}
	free, need := int64(min(usage.Free, 1<<62)), 2*h.Quota
	found := fmt.Sprintf("%s free in %s, twice the quota is %s", fitness.Figure(free).Text("B"), dir, fitness.Figure(need).Text("B"))
	if free < need {
		return missing(name, found, fmt.Sprintf("free space there, or lower the quota: %s", advice.Run("suffrage config set member.quota SIZE")))
	}
	fsync, err := h.describeFsync(ctx)
	if err != nil {
		return wrong(name, found+"; "+err.Error(), fmt.Sprintf("%s, and the kernel's log", advice.Run("journalctl -u suffrage-agent")))
	}
	if r := h.fetchReport(ctx); r != nil && r.Facts.DiskProblem != "" {
		return warning(name, found+"; "+fsync, r.Facts.DiskProblem)
	}
	return ok(name, found+"; "+fsync)
}

// describeFsync returns the p99 of the agent's fsync probe as text, or why there is none. It returns an error if
// the probe fails.
func (h Host) describeFsync(ctx context.Context) (string, error) {
	r := h.fetchReport(ctx)
	if r == nil {
		return "not checked: fsync, because its agent does not answer", nil
	}
	for _, p := range r.Facts.Probes {
		if p.Name == string(fitness.WALFsync) && !p.OK {
			return "", fmt.Errorf("its agent's fsync probe fails: %s", p.Error)
		}
	}
	for _, s := range r.Series {
		if values := sortedRecentValues(s); s.Signal == fitness.WALFsync && len(values) > 0 {
			p99 := values[(len(values)*99+99)/100-1]
			return fmt.Sprintf("fsync p99 %s of %d by its agent", fitness.Figure(p99).Text("s"), len(values)), nil
		}
	}
	return "not checked: fsync, because its agent has not measured it yet", nil
}
