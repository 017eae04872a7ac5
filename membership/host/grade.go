package host

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership"
)

const gradeFile = "grade.json"

// Restarter is a Unit that can restart its process in one call, so that a crash of the caller cannot leave it
// stopped. While the host is fenced it stops nothing and returns ErrFenced. If it returns an *OrderError, the order
// ends with that result.
type Restarter interface {
	StartAgain(ctx context.Context) error
}

// regradeRecord is the content of gradeFile. It identifies the process that ran when Suffrage last changed the
// grade, and so still has the old settings.
type regradeRecord struct {
	// Ran is the grade of that process.
	Ran        fitness.Grade `json:"ran"`
	Starts     int           `json:"starts"`
	Invocation string        `json:"invocation,omitempty"`
	Operation  string        `json:"operation,omitempty"`
	At         time.Time     `json:"at,omitzero"`
}

// isStillRunning reports whether the process from before the regrade still runs.
func (b regradeRecord) isStillRunning(u UnitState) bool {
	return b.Ran != "" && u.Running && b.Starts == u.Starts && b.Invocation == u.Invocation
}

// gradeState is what is known of a server's grade.
type gradeState struct {
	configured fitness.Grade // by the settings, for the next start
	byOwner    fitness.Grade // by those that are not Suffrage's
	running    fitness.Grade // of the process, empty for none
}

// readGrade returns the server's grade (full or etcd-only) by its settings and by its running process. It can
// tell the two apart only after Suffrage's own changes. It assumes that the process has all others.
func (s *Server) readGrade(u UnitState) (g gradeState, err error) {
	if g.configured, err = s.options.K3s.ReadGrade(true); err != nil {
		return g, err
	}
	if g.byOwner, err = s.options.K3s.ReadGrade(false); err != nil {
		return g, err
	}
	if u.EtcdOnly { // by its command line, which no file changes
		g.configured, g.byOwner = fitness.EtcdOnly, fitness.EtcdOnly
	}
	var last regradeRecord
	if _, err := s.files.ReadJSON(gradeFile, &last); err != nil {
		return g, err
	}
	switch {
	case last.isStillRunning(u):
		g.running = last.Ran
	case u.Running:
		g.running = g.configured
	}
	return g, nil
}

// settledGrade returns the configured grade, or "" while the running process has another one.
func (g gradeState) settledGrade() fitness.Grade {
	if g.running != "" && g.running != g.configured {
		return ""
	}
	return g.configured
}

// runsKubelet reports whether the server runs a kubelet. Unreadable settings count as yes.
func (k *K3s) runsKubelet(u UnitState) bool {
	s, _ := k3sconfig.ReadSettings(k.Config)
	disabled, _ := s.On(k3sconfig.DisableAgent)
	return !disabled && !u.NoKubelet
}

// setGrade writes or removes the drop-in that makes the server etcd-only. It fails if another file overrides the
// result.
func (k *K3s) setGrade(ctx context.Context, f durable.Folder, to fitness.Grade) error {
	if err := k.at(f).Request(ctx, additions.Request{EtcdOnly: new(to == fitness.EtcdOnly)}); err != nil {
		return err
	}
	is, err := k.ReadGrade(true)
	if err == nil && is != to {
		return newFailure(membership.GradeNotProven, "%s was changed, but K3s's settings still say %s: another file sets %s",
			filepath.Join(k.Config, string(additions.Grade)), is, k3sconfig.DisableAPI)
	}
	return err
}

// SteppedDown reports whether Suffrage's settings in K3s's directory of drop-ins make the server
// etcd-only. They do so shortly before its restart.
func SteppedDown(config string) bool {
	if _, err := os.Stat(filepath.Join(config, string(additions.Grade))); err != nil {
		return false
	}
	g, _ := k3sconfig.Home{Config: config}.ReadGrade(true)
	return g == fitness.EtcdOnly
}

// isKubeletMisrouted reports whether K3s sends the kubelet of an etcd-only server to a server without an API
// server. K3s reads the addresses of the API servers once, at its start. Right after a step down,
// they may still include the host's own.
func (s *Server) isKubeletMisrouted(ctx context.Context, u UnitState, g gradeState) bool {
	if g.running != fitness.EtcdOnly {
		return false
	}
	c := s.checkComponents(ctx, u)
	return c != nil && c.Misrouted
}

// regradeServer restarts K3s as a full or an etcd-only server. It does nothing if K3s runs so already and its
// kubelet is not misrouted. It records the old process before it changes the settings, so that a retry knows
// whether the restart is still due.
func (s *Server) regradeServer(ctx context.Context, o Order) error {
	unit, canRestart := s.options.Unit.(Restarter)
	if s.options.K3s == nil || !canRestart {
		return newRefusal(membership.NoGrades, "%s runs no K3s server", s.options.Host)
	}
	r, err := s.readRole()
	if err != nil {
		return err
	}
	u, err := s.options.Unit.State(ctx)
	if err != nil {
		return err
	}
	g, err := s.readGrade(u)
	runsAsOrdered := g.running == o.To && !s.isKubeletMisrouted(ctx, u, g)
	switch fenced := Fenced(s.options.Data); {
	case err != nil:
		return err
	case r.Role != Voter:
		return newRefusal(BadOrder, "%s is a %s, and only a server has a grade", s.options.Host, r.Role)
	case fenced != nil:
		return newRefusal(BadOrder, "%s could not start again: %w", s.options.Host, fenced)
	case g.configured == o.To && runsAsOrdered:
		return nil
	case o.To == fitness.Full && g.byOwner != fitness.Full:
		return newRefusal(membership.GradeNotFull, "K3s's own settings on %s have %s, and Suffrage cannot override them", s.options.Host,
			k3sconfig.DisableAPI)
	}
	if err := checkDeadline(ctx, Refused); err != nil {
		return err
	}
	if err := s.files.WriteJSON(gradeFile, regradeRecord{g.running, u.Starts, u.Invocation, o.Operation, time.Now().UTC()}); err != nil {
		return err
	}
	if g.configured != o.To {
		if err := s.options.K3s.setGrade(ctx, s.files, o.To); err != nil {
			return err
		}
	}
	if runsAsOrdered {
		return nil // this undoes a regrade that had not restarted K3s yet
	}
	if prepare := s.options.K3s.BeforeStepDown; prepare != nil && g.running == fitness.Full {
		settings, err := s.options.K3s.Settings(ctx)
		if err == nil {
			err = prepare(ctx, settings, o.Term)
		}
		if err != nil {
			return newFailure(membership.GradeNotProven, "K3s on %s was not restarted: %w", s.options.Host, err)
		}
	}
	if err := checkDeadline(ctx, Failed); err != nil {
		return err
	}
	s.files.MarkCrashPoint("restart", "unit")
	if err := unit.StartAgain(ctx); err != nil {
		return err
	}
	now, err := s.options.Unit.State(ctx)
	if err == nil && now.Running && now.Starts == u.Starts && now.Invocation == u.Invocation {
		return newFailure(membership.GradeNotProven, "K3s on %s did not restart: the old process still runs", s.options.Host)
	}
	return err
}
