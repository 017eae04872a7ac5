package host

import (
	"context"
	"errors"
	"syscall"
	"time"

	"suffrage/internal/base/advice"
)

// Job is what a service manager can do to a unit. Its value is the verb of systemctl that does the same.
type Job string

// The jobs. Each waits for its result, except the two that only queue.
const (
	JobStart   Job = "start"
	JobStop    Job = "stop"
	JobRestart Job = "restart"
	// JobTryRestart restarts a unit only if it runs.
	JobTryRestart   Job = "try-restart"
	JobQueueStart   Job = "start --no-block"
	JobQueueRestart Job = "restart --no-block"
	// JobKill sends SIGKILL to all processes of a unit.
	JobKill Job = "kill --signal=KILL"
	// JobResetFailed makes the manager forget that a unit has failed.
	JobResetFailed Job = "reset-failed"
)

// jobTimeout limits Do. systemd may give a unit 90 seconds for each of several phases of a restart.
const jobTimeout = 10 * time.Minute

// Do has systemd run a job for the unit, which need not be a service. Unlike Start, it does not check that the
// unit obeys the fence.
func (u Systemd) Do(ctx context.Context, job Job) error {
	return u.withConnectionFor(ctx, jobTimeout, string(job), func(c *connection) (err error) {
		switch job {
		case JobStart:
			err = c.finishJob(ctx, c.StartUnitContext, nil)
		case JobStop:
			err = c.finishJob(ctx, c.StopUnitContext, nil)
		case JobRestart:
			err = c.finishJob(ctx, c.RestartUnitContext, nil)
		case JobTryRestart:
			err = c.finishJob(ctx, c.TryRestartUnitContext, nil)
		case JobQueueStart:
			_, err = c.StartUnitContext(ctx, u.Name, "replace", nil)
		case JobQueueRestart:
			_, err = c.RestartUnitContext(ctx, u.Name, "replace", nil)
		case JobKill:
			err = c.KillUnitWithTarget(ctx, u.Name, "all", int32(syscall.SIGKILL))
		case JobResetFailed:
			err = c.ResetFailedUnitContext(ctx, u.Name)
		default:
			err = errors.ErrUnsupported
		}
		return err
	})
}

// Launch starts a unit that runs no etcd, so it ignores the fence. It does nothing if the unit runs already.
func (u Systemd) Launch(ctx context.Context) error { return u.Do(ctx, JobStart) }

// queueFunc queues one kind of job. systemd sends the job's result to ended.
type queueFunc func(ctx context.Context, unit, mode string, ended chan<- string) (id int, err error)

// finishJob is runJob for a job that has to succeed.
func (c *connection) finishJob(ctx context.Context, queue queueFunc, enough func() bool) error {
	result, err := c.runJob(ctx, queue, enough)
	if err == nil && result != "done" {
		err = advice.Errorf("it ended with %q: see %s", result, advice.Run("journalctl -u %s", c.name))
	}
	return err
}
