package leaving

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/stop"
	"suffrage/membership/host"
)

// ErrMember is Remove's refusal for a host that is a member of the cluster, or may be one.
var ErrMember = errors.New("standby: remove: this host may be a member")

// Remove undoes Prepare, and returns a line for each change. With dry it only returns the lines. It refuses a
// host that may be a member. votes returns the host's role in etcd's member list, or "".
func (h Host) Remove(ctx context.Context, dry bool, votes func(context.Context) (string, error)) (did []string, err error) {
	if os.Geteuid() != 0 && h.Root == "" {
		return nil, advice.Errorf("standby: only root can take away what prepare laid down: %s", advice.Sudo("suffrage standby remove"))
	}
	if h.InContainer() {
		return nil, errLeaveContainer
	}
	m, err := h.Files().Read()
	if err != nil || m == nil {
		return nil, err
	}
	unlock, err := h.Files().Lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	if !dry && !h.External {
		// Block starts until the end. A member that started after the check would lose its datastore.
		uid, gid, err := h.LookupServiceUser()
		if err != nil {
			uid, gid = os.Geteuid(), os.Getegid()
		}
		lock, err := h.BlockStarts(ctx, uid, gid)
		switch {
		case err == nil:
			defer lock.Close()
		case !errors.Is(err, host.ErrNoData):
			return nil, fmt.Errorf("%w: %w", ErrMember, err)
		}
	}
	if err := h.checkNotMember(ctx, votes); err != nil {
		return nil, err
	}
	d, err := h.prepareDeparture(ctx, dry)
	if err != nil {
		return nil, err
	}
	todo, err := h.planRemove(ctx, m, d)
	if err != nil {
		return nil, err
	}
	return manifest.Apply(ctx, todo, dry)
}

// checkNotMember returns ErrMember if the host has a member or that is unknown, because Remove could then cost a
// vote.
func (h Host) checkNotMember(ctx context.Context, votes func(context.Context) (string, error)) error {
	if h.External || h.keepsK3sRole() || h.EndsCluster {
		return nil
	}
	running, _, err := h.IsServerRunning(ctx)
	if err != nil {
		return fmt.Errorf("%w: what runs here is not known: %w", ErrMember, err)
	}
	if running {
		return advice.Errorf("%w: %s runs: move its vote away first (%s), then it is stopped",
			ErrMember, h.ServerUnitName(), advice.Run("suffrage swap"))
	}
	s, err := h.ReadStanding()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMember, err)
	}
	if s.Role == host.Voter {
		return advice.Errorf("%w: its role file says voter: move its vote away first (%s, or remove-dead)", ErrMember,
			advice.Run("suffrage swap"))
	}
	role, err := votes(ctx)
	if err != nil {
		return fmt.Errorf("%w: whether it is cannot be told now, and taking the server of a voter away would cost a vote: %w; ask "+
			"again when that answers", ErrMember, err)
	}
	if role != "" {
		return advice.Errorf("%w: the member list has it as a %s: move its vote away first (%s, or remove-dead)",
			ErrMember, role, advice.Run("suffrage swap"))
	}
	return nil
}

// checkStopped keeps a datastore from being moved while its server runs, perhaps in the owner's own unit.
func (h Host) checkStopped(ctx context.Context) error {
	running, _, err := h.IsServerRunning(ctx)
	if err == nil && running {
		return fmt.Errorf("%s still runs: stop it", h.ServerUnitName())
	}
	return err
}

// planRemove returns Remove's actions. The services stop first. The fence goes last, with the data, so that no
// server can start on the way.
func (h Host) planRemove(ctx context.Context, m *manifest.Manifest, d Departure) (out []manifest.Action, err error) {
	changes := slices.Clone(m.Changes)
	slices.Reverse(changes)
	if h.IsPackaged() { // it replaced the units that Prepare wrote before, and they would hide its own
		changes = slices.DeleteFunc(changes, func(c manifest.Change) bool {
			return c.Kind == manifest.WroteFile && filepath.Dir(c.Path) == standby.LocalUnitDir &&
				strings.HasPrefix(filepath.Base(c.Path), "suffrage-")
		})
	}
	if out, err = h.planStopServices(ctx, m); err != nil {
		return nil, err
	}
	if h.EndsCluster {
		out = append(out, manifest.Action{Description: "check that etcd has stopped", Apply: h.checkStopped})
	}
	changes = slices.DeleteFunc(changes, h.isLeftover)
	for _, c := range changes {
		if c.Kind == manifest.EnabledUnit {
			out = append(out, h.planDisable(c.Path, ""))
		}
	}

	handover, afterReload, err := h.planK3sHandover(ctx, m, d, true)
	if err != nil {
		return nil, fmt.Errorf("standby: remove: %w", err)
	}
	out = slices.Concat(out, handover, h.planK3sDataHandover(ctx, d))
	for _, c := range changes {
		if c.Kind == manifest.WroteFile {
			out = append(out, h.planRestoreFile(c)...)
		}
	}
	if h.keepsK3sRole() {
		kubeconfig := filepath.Join(standby.Kept(h.Data), "kubeconfig")
		out = slices.Concat(out, h.noteStepDown(), h.Files().PlanDelete(kubeconfig), h.planK3sCleanup(ctx, d))
	}
	out = append(out, manifest.Action{Description: "have systemd read its files again", Apply: h.Systemd.Reload})
	out = append(out, afterReload...)

	out = append(out, h.planRestoreCertificates()...)
	out = append(out, h.planMoveDataAside(m)...)
	for _, c := range changes {
		if c.Kind == manifest.MadeDirectory && (c.Path != m.Data || c.Was != nil) {
			out = append(out, h.planRestoreDir(c)...)
		}
	}
	out = append(out, h.Files().PlanDelete(standby.StoppedServicesFile)...)
	return append(out, manifest.Action{Description: "forget what was prepared", Apply: func(context.Context) error {
		return errors.Join(os.Remove(h.Files().File()), os.Remove(h.underRoot(manifest.Dir)),
			durable.Sync(filepath.Dir(h.underRoot(manifest.Dir))))
	}}), nil
}

// planStopServices plans to stop Suffrage's services. Those that the owner had set up before Prepare go on.
func (h Host) planStopServices(ctx context.Context, m *manifest.Manifest) (out []manifest.Action, err error) {
	for _, unit := range []string{addressUnit, controllerUnit, memberUnit, agentUnit} {
		i := m.FindChange(manifest.WroteFile, filepath.Join(standby.LocalUnitDir, unit))
		switch {
		case unit == addressUnit: // its owner started it, and it is useless outside the fleet
		case unit == memberUnit && h.EndsCluster:
		case i >= 0 && m.Changes[i].Was != nil:
			continue
		case i < 0 && !m.HasChange(manifest.EnabledUnit, unit):
			continue
		}
		f, err := h.Systemd.File(ctx, host.Systemd{Name: unit, Data: h.Data})
		if err != nil {
			return nil, fmt.Errorf("standby: remove: %w", err)
		}
		always := unit == addressUnit || unit == memberUnit && h.EndsCluster
		mayRestart := f.Enabled == "enabled" && unit != memberUnit // it may be waiting for its next start
		if always {
			mayRestart = f.Loaded == "loaded"
		}
		if f.Running || mayRestart {
			units, leaving := services.Units{Manager: h.Systemd}, services.Server(unit, stop.Confirmed())
			out = append(out, manifest.Action{Description: "stop " + unit, Apply: func(ctx context.Context) error {
				return units.Do(ctx, host.JobStop, leaving)
			}})
		}
		if always && f.Enabled == "enabled" && !m.HasChange(manifest.EnabledUnit, unit) {
			out = append(out, h.planDisable(unit, ""))
		}
	}
	return out, nil
}

// Brought reports whether Prepare laid down Suffrage's units here, and no package did.
func (h Host) Brought() bool {
	m, err := h.Files().Read()
	if err != nil || m == nil {
		return false
	}
	i := m.FindChange(manifest.WroteFile, filepath.Join(standby.LocalUnitDir, agentUnit))
	return i >= 0 && m.Changes[i].Was == nil
}

// planDisable plans to disable a unit if it is enabled. why is appended to the description.
func (h Host) planDisable(unit, why string) manifest.Action {
	return manifest.Action{Description: "disable " + unit + why, Apply: func(ctx context.Context) error {
		f, err := h.Systemd.File(ctx, host.Systemd{Name: unit, Data: h.Data})
		if err != nil || f.Enabled != "enabled" {
			return err
		}
		return h.Systemd.Enable(ctx, unit, false)
	}}
}

// planRestoreFile plans to put a file back as it was before Prepare, or to remove a new one. It leaves a file
// that somebody has changed since.
func (h Host) planRestoreFile(c manifest.Change) []manifest.Action {
	at := h.underRoot(c.Path)
	now, err := manifest.ReadFileState(at)
	switch {
	case err == nil && now == nil && c.Was == nil:
		return nil
	case now != nil && c.IsEditedSince(now.Content) && h.isK3sDropIn(c.Path):
		return h.planKeepOwnersLines(c.Path, *now)
	case err != nil, now != nil && c.IsEditedSince(now.Content):
		return []manifest.Action{h.warnOfEdit(c.Path)}
	case c.Was == nil:
		return []manifest.Action{{Description: "remove " + c.Path, Apply: func(context.Context) error {
			if err := os.Remove(at); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return durable.Sync(filepath.Dir(at))
		}}}
	}
	return []manifest.Action{{Description: "put back " + c.Path, Apply: func(context.Context) error {
		return manifest.ReplaceFile(at, c.Was.Content, *c.Was)
	}}}
}

// planRestoreDir plans to remove a directory that Prepare created, if it is empty. An older directory gets its
// owner and mode back.
func (h Host) planRestoreDir(c manifest.Change) []manifest.Action {
	at := h.underRoot(c.Path)
	if c.Was == nil {
		return []manifest.Action{{Description: "remove directory " + c.Path + ", if it is empty", Apply: func(context.Context) error {
			if err := os.Remove(at); err != nil && !errors.Is(err, unix.ENOTEMPTY) && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		}}}
	}
	return []manifest.Action{{Description: "give back " + c.Path, Apply: func(context.Context) error {
		return errors.Join(os.Chmod(at, c.Was.Mode), os.Lchown(at, c.Was.UID, c.Was.GID))
	}}}
}

var errLeaveContainer = errors.New("nothing was changed: without the fence this container could start K3s in the wrong role, so " +
	"it leaves by its Compose file: see docs/2-install/docker.md")
