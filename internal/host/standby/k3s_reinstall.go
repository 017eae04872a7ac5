package standby

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/host/disk"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/twinunit"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// K3s's uninstall script deletes its program, its unit, its settings and its data. That includes the folders in which
// Suffrage's agent writes. The fence, the role and Suffrage's drop-ins stay. K3s's installer does not make all those
// folders again, so they are missing until Prepare has run.

// wasPreparedForK3s reports whether Prepare has run beside K3s. It writes this drop-in after the fence and the folders.
func (h Host) wasPreparedForK3s() bool {
	return h.K3s != nil && h.exists(DropInPath(agentUnit, FenceDropIn))
}

func (h Host) isMissing(file string) bool {
	_, err := os.Lstat(h.underRoot(file))
	return errors.Is(err, fs.ErrNotExist)
}

func (h Host) exists(file string) bool { return !h.isMissing(file) }

// hasLostK3sFolders reports whether one of the folders that Prepare has made for the agent is gone.
func (h Host) hasLostK3sFolders() bool {
	return h.wasPreparedForK3s() && slices.ContainsFunc(h.k3sDirectories(), h.isMissing)
}

// IsLockedOutOfK3s reports whether this process's sandbox keeps it from writing in one of K3s's folders. systemd permits
// only the folders that exist when a service starts, and the permission ends when a folder is deleted.
func (h Host) IsLockedOutOfK3s() bool {
	return slices.ContainsFunc(h.k3sDirectories(), func(dir string) bool { return disk.IsSandboxed(h.underRoot(dir)) })
}

// FindUninstall returns the problem of a host that has lost K3s's folders since the last Prepare, or nil. K3s was
// uninstalled, or its data have moved, or their disk is missing.
func (h Host) FindUninstall(ctx context.Context) (*fitness.K3sProblem, error) {
	if !h.hasLostK3sFolders() {
		return nil, nil
	}

	isInstalled, err := h.hasK3sProgram(ctx)
	if err != nil {
		return nil, err
	}
	name := h.Entry.Name
	if !isInstalled {
		return &fitness.K3sProblem{Code: distro.K3sMissing, FailsStart: true, Text: "K3s is not installed on " + name,
			Next: advice.Textf("install K3s again, then run %s", prepareCommand.On(name)).String()}, nil
	}
	if problem := cmp.Or(h.findMisplacedData(ctx), h.findUnmarkedData(ctx)); problem != nil {
		return problem, nil
	}
	return &fitness.K3sProblem{Code: distro.K3sUnprepared, FailsStart: true,
		Text: "K3s's folders on " + name + " were deleted, as by its uninstall script, so Suffrage cannot change its role",
		Next: advice.Textf("if their disk is not mounted, mount it; otherwise run %s", prepareCommand.On(name)).String()}, nil
}

// hasK3sProgram reports whether the program of one of K3s's units exists. The owner may have installed either role.
func (h Host) hasK3sProgram(ctx context.Context) (bool, error) {
	for _, u := range h.fencedUnits() {
		f, err := h.Systemd.File(ctx, u.Systemd)
		if err != nil {
			return false, err
		}
		if len(f.Program) > 0 && !h.isMissing(h.resolveProgram(twinunit.ProgramOf(f.Program))) {
			return true, nil
		}
	}
	return false, nil
}

// checkNotUninstalled returns a failed check if K3s was uninstalled after the last Prepare, and otherwise none.
func (h Host) checkNotUninstalled(ctx context.Context) []Check {
	problem, err := h.FindUninstall(ctx)
	switch {
	case err != nil:
		return []Check{unknown("k3s", err)}
	case problem != nil:
		return []Check{missing("k3s", problem.Text, problem.Next)}
	}
	return nil
}

// isOwnersServer reports whether the owner has installed K3s as a server, and Suffrage has never changed that role.
// Without a datastore such a server is about to join by K3s's own steps, and a fence would stop it.
func (h Host) isOwnersServer(s host.Standing) bool {
	neverMoved := s.Role == "" && h.wasPreparedForK3s()
	return neverMoved && h.K3s.AgentUnit != "" && h.TwinUnit() == h.K3s.AgentUnit
}

// repairPlan has what Prepare adds after K3s was installed again.
type repairPlan struct {
	// retire precedes K3s's folders, because they end the evidence of the uninstall. start comes last.
	retire, start []manifest.Action
}

// planRepair plans to bring a host back after K3s was installed again. It refuses while K3s is missing. It never starts
// K3s's server: the owner's installer does that.
func (h Host) planRepair(ctx context.Context, uid, gid int) (p repairPlan, err error) {
	if problem := h.findUnmarkedData(ctx); problem != nil {
		return p, advice.Errorf("nothing was changed: %s\n  → %s", problem.Text, problem.Next)
	}

	problem, err := h.FindUninstall(ctx)
	if err != nil || problem == nil {
		return p, err
	}
	if problem.Code == distro.K3sMissing {
		return p, advice.Errorf("nothing was changed: %s\n  → Install K3s, then run the same command again\n"+
			"  → If this host stays without K3s: %s", problem.Text, advice.Sudo("suffrage leave"))
	}
	if problem.Code != distro.K3sUnprepared {
		return p, advice.Errorf("nothing was changed: %s\n  → %s", problem.Text, problem.Next)
	}

	s, err := h.ReadK3sState(ctx)
	if err != nil {
		return p, err
	}

	// A marker below the mount point would keep the twin from starting once the disk is back.
	if h.MayLackDisk(s) && h.NewK3sRole(s.IsServer()).IsTwin {
		return p, advice.Errorf("nothing was changed: K3s on %s has no data in %s, but it was not uninstalled\n"+
			"  → If that disk is not mounted, mount it\n  → If the data are gone for good, run: %s\n  → Then run the same command again",
			h.Entry.Name, h.K3s.DataDir, advice.Sudo("rm -r %s", h.AdditionsFolder()))
	}

	becomesAgent := h.isVoterLeftAsAgent(s)
	if becomesAgent {
		p.retire = []manifest.Action{{Description: "make this host a standby, because its datastore is gone and K3s is to run as an agent",
			Apply: func(ctx context.Context) error { return h.makeStandby(ctx, uid, gid) }}}
	}

	units := services.Units{Manager: h.Systemd}
	isStandby := becomesAgent || host.Fenced(h.underRoot(h.Data)) != nil
	isDisabled := (h.IsUpgrade || h.LeavesServerAlone) && !units.IsEnabled(ctx, h.K3s.AgentUnit)
	if isStandby && h.K3s.AgentUnit != "" && !isDisabled {
		p.start = append(p.start, manifest.Action{Description: "start " + h.K3s.AgentUnit, Apply: func(ctx context.Context) error {
			return units.QueueStart(ctx, h.K3s.AgentUnit)
		}})
	}
	if units.IsEnabled(ctx, agentUnit) { // a restore has disabled it on purpose
		p.start = append(p.start, manifest.Action{Description: "restart " + agentUnit + ", so that it can write in K3s's folders",
			Apply: func(ctx context.Context) error { return units.Run(ctx, host.JobQueueRestart, services.Agent) }})
	}
	return p, nil
}

// isVoterLeftAsAgent reports whether Suffrage takes this host for a voter, although only K3s's agent can run here. The
// owner has installed that role, or a removal has fenced the host and could not finish.
func (h Host) isVoterLeftAsAgent(s K3sState) bool {
	if s.ServerRuns {
		return false
	}
	if s.Fence != "" {
		return s.Role == host.Voter && !s.Datastore
	}

	// A disk that is not mounted leaves K3s's settings in place. A restore and a playbook leave its certificates.
	wasUninstalled := s.IsNew() && h.isMissing(h.AdditionsFolder())
	return wasUninstalled && h.TwinUnit() == h.ServerUnitName()
}

// makeStandby fences a host that has no datastore, and records its new role.
func (h Host) makeStandby(ctx context.Context, uid, gid int) error {
	data := h.underRoot(h.Data)
	if host.Fenced(data) == nil {
		lock, err := h.BlockStarts(ctx, uid, gid)
		if err != nil {
			return err
		}
		err = lock.PutFence(h.Now())
		lock.Close() // Removed may need the lock
		if err != nil {
			return err
		}
	}
	return host.Removed(ctx, data, h.underRoot(h.Datastore), "")
}
