package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/text"
	"suffrage/internal/host/container"
	"suffrage/internal/host/journal"
	"suffrage/internal/owner/localk3s"
	"suffrage/membership/host"
)

const (
	// steadyTime is how long K3s has to work before it counts as ready. A wrong network ends it only when its controllers
	// begin, and they first wait 15 s for the leases of the lost servers.
	steadyTime = 45 * time.Second
	// apiTimeout bounds each wait for K3s's API server.
	apiTimeout = 5 * time.Minute
	// quoteInterval is the time between two reads of K3s's log. A sound start logs errors too, so the first one waits.
	quoteInterval = 20 * time.Second
	// maxK3sExits is how often K3s may exit during one step.
	maxK3sExits = 3
)

// k3sWatch follows K3s's server while a restore waits for it.
type k3sWatch struct {
	unit string
	// readProcess returns the start of K3s's process, or the zero time if none runs.
	readProcess func(context.Context) time.Time
	// readError returns K3s's last error without its secrets, or "".
	readError func(context.Context) string

	// process is the start of the last process that follow has found, and lastSeen is when one ran. exits counts those that
	// have ended.
	process, lastSeen time.Time
	exits             int

	quoted time.Time
	quote  string
}

// watchK3s quotes only what K3s's present process and its successors log.
func (m *localHost) watchK3s(ctx context.Context, unit string) *k3sWatch {
	w := &k3sWatch{unit: unit, quoted: time.Now(), lastSeen: time.Now()}
	w.readProcess = func(ctx context.Context) time.Time {
		u, _ := m.finder.Unit(ctx, unit) // no process is known then
		return u.Started
	}
	since := time.Now()
	if started := w.readProcess(ctx); !started.IsZero() {
		since = started
	}
	readLog := journal.Unit{Systemd: host.Systemd{Name: unit}}.Log
	if container.Inside() {
		readLog = container.Here.Unit(host.Systemd{Name: unit}).Log
	}
	w.readError = func(ctx context.Context) string {
		u, err1 := m.finder.Unit(ctx, unit)
		given, err2 := u.Settings(m.s.K3s.ConfigDir)
		log, err3 := readLog(ctx, since)
		if errors.Join(err1, err2, err3) != nil { // its secrets may be unknown
			return ""
		}
		return given.LastError(log)
	}
	return w
}

// explain adds K3s's own error to the reason for a wait.
func (w *k3sWatch) explain(ctx context.Context, why string) string {
	if time.Since(w.quoted) >= quoteInterval && ctx.Err() == nil {
		w.quoted, w.quote = time.Now(), w.readError(ctx)
	}
	if w.quote != "" {
		why += ". K3s says: " + w.quote
	}
	return fmt.Sprintf("%s (%s says more)", why, advice.Run("journalctl -u %s", w.unit))
}

// follow looks at K3s's process, and reports whether that is the same as at the last look.
func (w *k3sWatch) follow(ctx context.Context) (hasStayed bool) {
	now := w.readProcess(ctx)
	hasStayed = !now.IsZero() && now.Equal(w.process)
	if !w.process.IsZero() && !hasStayed && ctx.Err() == nil {
		w.exits++
		w.quoted = time.Time{} // its last words are the reason
	}
	if !now.IsZero() {
		w.lastSeen = time.Now()
	}
	w.process = now
	return hasStayed
}

// keepsExiting is also true for a K3s that exits too quickly to be seen.
func (w *k3sWatch) keepsExiting() bool {
	return w.exits >= maxK3sExits || time.Since(w.lastSeen) >= apiTimeout
}

// awaitVote waits until K3s's etcd has its vote, or until givesUp says so.
func (w *k3sWatch) awaitVote(ctx context.Context, progress func(string), givesUp func(*k3sWatch) bool,
	hasVote func(context.Context) bool) (failure error) {
	err := procedure.Wait(ctx, progress, k3sRestoreTimeout, func(ctx context.Context) string {
		if hasVote(ctx) {
			return ""
		}
		w.follow(ctx)
		if givesUp(w) {
			failure = fmt.Errorf("%s\n  → Correct that in K3s's settings", w.explain(ctx, "K3s exits before its etcd runs"))
			return ""
		}
		return w.explain(ctx, "K3s's etcd has no vote here yet")
	})
	return cmp.Or(err, failure)
}

// awaitSteady waits until one process of K3s has passed check for steadyTime. It returns why that did not happen, or "".
func (w *k3sWatch) awaitSteady(ctx context.Context, progress func(string), check func(context.Context) error) (trouble string) {
	var workingSince time.Time
	// The error only repeats the trouble.
	_ = procedure.Wait(ctx, progress, apiTimeout, func(ctx context.Context) string {
		err := errors.New("K3s does not run")
		hasStayed := w.follow(ctx)
		if !w.process.IsZero() {
			err = check(ctx)
		}
		if ctx.Err() != nil { // the timeout has cut the check off
			trouble = cmp.Or(trouble, "K3s does not answer")
			return trouble
		}

		if err != nil || !hasStayed {
			workingSince = time.Now()
		}
		switch {
		case time.Since(workingSince) >= steadyTime:
			trouble = ""
		case w.exits > 0:
			trouble = w.explain(ctx, "K3s has exited "+text.Count(w.exits, "time"))
		case err != nil:
			trouble = w.explain(ctx, err.Error())
		default:
			trouble = fmt.Sprintf("K3s works, and has to stay up for %s", steadyTime)
		}
		if w.exits == maxK3sExits {
			return ""
		}
		return trouble
	})
	return trouble
}

// awaitK3sReady reports whether K3s stays up, and reads its Secrets. A K3s that does not is no error: the data are
// restored, and it may need the other hosts.
func (r *restorer) awaitK3sReady(ctx context.Context) (isReady bool, err error) {
	if r.state.K3sClient != "" {
		if err := r.startK3sClient(ctx); err != nil {
			return false, err
		}
	}
	r.k3sTrouble = r.watchK3s(ctx, r.k3sUnit()).awaitSteady(ctx, r.Progress, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, localk3s.AccessTimeout)
		defer cancel()
		admin, err := localk3s.AdminConfig(r.s.K3s)
		if err == nil {
			err = apiserver.ReadSecrets(ctx, admin)
		}
		switch {
		case err == nil:
			return r.welcomeNewMachine(ctx, admin)
		case errors.Is(err, apiserver.ErrUnreadable):
			return err
		}
		return errors.New("K3s's API server does not answer")
	})
	r.releaseLostNames(ctx)
	if r.k3sTrouble == "" {
		return true, nil
	}
	return false, context.Cause(ctx)
}

// outlastK3sRestarts repeats a step that has failed while K3s restarted. So a K3s that keeps exiting does not keep the
// restore from its end, which tells why.
func (r *restorer) outlastK3sRestarts(step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if r.state.K3sUnit == "" {
			return step(ctx)
		}
		w := r.watchK3s(ctx, r.state.K3sUnit)
		for restarts := 0; ; restarts++ {
			before := w.readProcess(ctx)
			err := step(ctx)
			if err == nil || ctx.Err() != nil {
				return err
			}
			if hasStayedUp := !before.IsZero() && w.readProcess(ctx).Equal(before); hasStayedUp || restarts == maxK3sExits {
				return err
			}
			if err := r.startRestoredK3s(ctx); err != nil {
				return err
			}
		}
	}
}
