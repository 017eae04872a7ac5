package daemon

import (
	"context"
	"errors"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll"
	"suffrage/membership/host"
)

// An agent gets its server, its own folder and its permissions when it starts. K3s's uninstall script takes all three
// away. So the agent ends whenever K3s's installation changes, and systemd starts it again. Until the host is repaired it
// measures, names the problem, and takes no orders.

// installInterval is the time between two looks at K3s's installation.
const installInterval = 5 * time.Second

var errK3sChanged = errors.New("K3s's installation has changed: the agent ends, and starts again")

// k3sInstallation is K3s's installation on this host.
type k3sInstallation interface {
	FindUninstall(context.Context) (*fitness.K3sProblem, error)
	IsLockedOutOfK3s() bool
}

// watchK3sInstallation returns errK3sChanged once the installation differs from the one at the agent's start. atStart is the
// problem that the agent has started with, or nil.
func watchK3sInstallation(ctx context.Context, k3s k3sInstallation, atStart *fitness.K3sProblem) error {
	wasLockedOut := k3s.IsLockedOutOfK3s() // a restart would not change that
	for poll.Sleep(ctx, installInterval) {
		problem, err := k3s.FindUninstall(ctx)
		if err != nil { // the agent's other checks report that systemd does not answer
			continue
		}

		hasLostAccess := problem == nil && !wasLockedOut && k3s.IsLockedOutOfK3s()
		if problemCode(problem) != problemCode(atStart) || hasLostAccess {
			return errK3sChanged
		}
	}
	return nil
}

func problemCode(problem *fitness.K3sProblem) string {
	if problem == nil {
		return ""
	}
	return problem.Code
}

// uninstalledServer stands for the server of a host whose K3s was uninstalled. Its state is unknown, so no operation
// waits for an order that the agent cannot carry out.
type uninstalledServer struct{ problem fitness.K3sProblem }

func (s uninstalledServer) reason() string { return s.problem.Text + "; " + s.problem.Next }

func (s uninstalledServer) Order(context.Context, host.Order) host.Result {
	return host.Refuse(host.NoServer, "%s", s.reason())
}

func (s uninstalledServer) Facts(context.Context) (fitness.ServerFacts, error) {
	return fitness.ServerFacts{}, errors.New(s.reason())
}

func (uninstalledServer) FinishSwap(context.Context) (bool, error) { return false, nil }

// Problems names the uninstall. It hides K3s's other problems, because they follow from it.
func (s uninstalledServer) Problems(context.Context) ([]fitness.K3sProblem, error) {
	return []fitness.K3sProblem{s.problem}, nil
}
