package standby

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
	"suffrage/internal/host/services"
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
	if h.inContainer() {
		return nil, errLeaveContainer
	}
	m, err := h.readManifest()
	if err != nil || m == nil {
		return nil, err
	}
	unlock, err := h.lockManifest()
	if err != nil {
		return nil, err
	}
	defer unlock()
	if !dry && !h.External {
		// Block starts until the end. A member that started after the check would lose its datastore.
		uid, gid, err := h.lookupServiceUser()
		if err != nil {
			uid, gid = os.Geteuid(), os.Getegid()
		}
		lock, err := h.blockStarts(ctx, uid, gid)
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
	todo, err := h.planRemove(ctx, m)
	if err != nil {
		return nil, err
	}
	return applyActions(ctx, todo, dry)
}

// applyActions returns the descriptions of the actions that it has applied. With dry it applies none, and returns all.
func applyActions(ctx context.Context, todo []action, dry bool) (did []string, err error) {
	for _, a := range todo {
		if !dry {
			if err := a.apply(ctx); err != nil {
				return did, fmt.Errorf("standby: %s: %w; given again it goes on from here", a.description, err)
			}
		}
		did = append(did, a.description)
	}
	return did, nil
}

// checkNotMember returns ErrMember if the host has a member or that is unknown, because Remove could then cost a
// vote.
func (h Host) checkNotMember(ctx context.Context, votes func(context.Context) (string, error)) error {
	if h.External || h.keepsK3sRole() || h.EndsCluster {
		return nil
	}
	running, _, err := h.isServerRunning(ctx)
	if err != nil {
		return fmt.Errorf("%w: what runs here is not known: %w", ErrMember, err)
	}
	if running {
		return advice.Errorf("%w: %s runs: move its vote away first (%s), then it is stopped",
			ErrMember, h.serverUnitName(), advice.Run("suffrage swap"))
	}
	s, err := h.readStanding()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMember, err)
	}
	if s.Role == host.Voter {
		return advice.Errorf("%w: its role file says voter: move its vote away first (%s, or remove-dead)", ErrMember, advice.Run("suffrage swap"))
	}
	role, err := votes(ctx)
	if err != nil {
		return fmt.Errorf("%w: whether it is cannot be told now, and taking the server of a voter away would cost a vote: %w; ask again when that answers", ErrMember, err)
	}
	if role != "" {
		return advice.Errorf("%w: the member list has it as a %s: move its vote away first (%s, or remove-dead)",
			ErrMember, role, advice.Run("suffrage swap"))
	}
	return nil
}

// checkStopped keeps a datastore from being moved while its server runs, perhaps in the owner's own unit.
func (h Host) checkStopped(ctx context.Context) error {
	running, _, err := h.isServerRunning(ctx)
	if err == nil && running {
		return fmt.Errorf("%s still runs: stop it", h.serverUnitName())
	}
	return err
}

// keepsK3sRole reports whether Remove leaves K3s in its present role, even as a server.
func (h Host) keepsK3sRole() bool { return h.K3s != nil && h.K3s.Stays }

// planRemove returns Remove's actions. The services stop first. The fence goes last, with the data, so that no
// server can start on the way.
func (h Host) planRemove(ctx context.Context, m *manifest) (out []action, err error) {
	changes := slices.Clone(m.Changes)
	slices.Reverse(changes)
	at := h.detectLayout()
	if at == packaged { // it replaced the units that Prepare wrote before, and they would hide its own
		changes = slices.DeleteFunc(changes, func(c change) bool {
			return c.Kind == wroteFile && filepath.Dir(c.Path) == byHand.unitDir && strings.HasPrefix(filepath.Base(c.Path), "suffrage-")
		})
	}
	if out, err = h.planStopServices(ctx, m); err != nil {
		return nil, err
	}
	if h.EndsCluster {
		out = append(out, action{change{}, "check that etcd has stopped", h.checkStopped})
	}
	role, err := h.presentRole(ctx)
	if err != nil {
		return nil, fmt.Errorf("standby: remove: %w", err)
	}
	changes = slices.DeleteFunc(changes, h.isLeftover)
	for _, c := range changes {
		if c.Kind == enabledUnit {
			out = append(out, h.planDisable(c.Path, ""))
		}
	}

	handover, afterReload, err := h.planK3sHandover(ctx, m, role, true)
	if err != nil {
		return nil, fmt.Errorf("standby: remove: %w", err)
	}
	out = slices.Concat(out, handover, h.planK3sDataHandover(role))
	for _, c := range changes {
		if c.Kind == wroteFile {
			out = append(out, h.planRestoreFile(c)...)
		}
	}
	if h.keepsK3sRole() {
		kubeconfig := filepath.Join(Kept(h.Data), "kubeconfig")
		out = slices.Concat(out, h.noteStepDown(), h.planDelete(kubeconfig), h.planK3sCleanup(ctx, role))
	}
	out = append(out, action{change{}, "have systemd read its files again", h.Systemd.Reload})
	out = append(out, afterReload...)

	out = append(out, h.planRestoreCertificates()...)
	out = append(out, h.planMoveDataAside(m)...)
	for _, c := range changes {
		if c.Kind == madeDirectory && (c.Path != m.Data || c.Was != nil) {
			out = append(out, h.planRestoreDir(c)...)
		}
	}
	return append(out, action{change{}, "forget what was prepared", func(context.Context) error {
		return errors.Join(os.Remove(h.manifestFile()), os.Remove(h.underRoot(manifestDir)), durable.Sync(filepath.Dir(h.underRoot(manifestDir))))
	}}), nil
}

// planStopServices plans to stop Suffrage's services. Those that the owner had set up before Prepare go on.
func (h Host) planStopServices(ctx context.Context, m *manifest) (out []action, err error) {
	for _, unit := range []string{addressUnit, controllerUnit, memberUnit, agentUnit} {
		i := m.findChange(wroteFile, filepath.Join(byHand.unitDir, unit))
		switch {
		case unit == addressUnit: // its owner started it, and it is useless outside the fleet
		case unit == memberUnit && h.EndsCluster:
		case i >= 0 && m.Changes[i].Was != nil:
			continue
		case i < 0 && !m.hasChange(enabledUnit, unit):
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
			out = append(out, action{change{}, "stop " + unit, func(ctx context.Context) error { return units.Do(ctx, host.JobStop, leaving) }})
		}
		if always && f.Enabled == "enabled" && !m.hasChange(enabledUnit, unit) {
			out = append(out, h.planDisable(unit, ""))
		}
	}
	return out, nil
}

// Brought reports whether Prepare laid down Suffrage's units here, and no package did.
func (h Host) Brought() bool {
	m, err := h.readManifest()
	if err != nil || m == nil {
		return false
	}
	i := m.findChange(wroteFile, filepath.Join(byHand.unitDir, agentUnit))
	return i >= 0 && m.Changes[i].Was == nil
}

// planDisable plans to disable a unit if it is enabled. why is appended to the description.
func (h Host) planDisable(unit, why string) action {
	return action{change{}, "disable " + unit + why, func(ctx context.Context) error {
		f, err := h.Systemd.File(ctx, host.Systemd{Name: unit, Data: h.Data})
		if err != nil || f.Enabled != "enabled" {
			return err
		}
		return h.Systemd.Enable(ctx, unit, false)
	}}
}

// planRestoreFile plans to put a file back as it was before Prepare, or to remove a new one. It leaves a file
// that somebody has changed since.
func (h Host) planRestoreFile(c change) []action {
	at := h.underRoot(c.Path)
	now, err := readFileState(at)
	switch {
	case err == nil && now == nil && c.Was == nil:
		return nil
	case err != nil, now != nil && c.isEditedSince(now.Content):
		return []action{noteAction("leave " + c.Path + ", which was changed since")}
	case c.Was == nil:
		return []action{{change{}, "remove " + c.Path, func(context.Context) error {
			if err := os.Remove(at); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return durable.Sync(filepath.Dir(at))
		}}}
	}
	return []action{{change{}, "put back " + c.Path, func(context.Context) error { return replaceFile(at, c.Was.Content, *c.Was) }}}
}

// isEditedSince reports whether a file has neither the content that Prepare wrote nor its earlier one.
func (c change) isEditedSince(content []byte) bool {
	isRestored := c.Was != nil && checksum(content) == checksum(c.Was.Content)
	return checksum(content) != c.Wrote && !isRestored
}

// planRestoreDir plans to remove a directory that Prepare created, if it is empty. An older directory gets its
// owner and mode back.
func (h Host) planRestoreDir(c change) []action {
	at := h.underRoot(c.Path)
	if c.Was == nil {
		return []action{{change{}, "remove directory " + c.Path + ", if it is empty", func(context.Context) error {
			if err := os.Remove(at); err != nil && !errors.Is(err, unix.ENOTEMPTY) && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		}}}
	}
	return []action{{change{}, "give back " + c.Path, func(context.Context) error {
		return errors.Join(os.Chmod(at, c.Was.Mode), os.Lchown(at, c.Was.UID, c.Was.GID))
	}}}
}

// planMoveDataAside plans to move the datastore aside, and all that came into the data directory since Prepare.
// It deletes no data.
func (h Host) planMoveDataAside(m *manifest) (out []action) {
	data, aside := h.underRoot(m.Data), h.underRoot(m.Data)+"."+durable.AsideMark("removed", h.Now())
	if in, err := filepath.Rel(m.Data, h.Datastore); !h.keepsK3sRole() && (err != nil || !filepath.IsLocal(in)) {
		if s, err := h.readStanding(); err != nil || s.Datastore {
			out = append(out, action{change{}, "move the datastore " + h.Datastore + " aside", func(context.Context) error {
				_, err := host.PutAside(h.underRoot(h.Datastore))
				return err
			}})
		}
	}
	entries, err := os.ReadDir(data)
	var added []string
	for _, e := range entries {
		if m.Entries == nil || !slices.Contains(m.Entries, e.Name()) {
			added = append(added, e.Name())
		}
	}
	switch {
	case err == nil && m.Entries == nil && len(added) == 0:
		out = append(out, action{change{}, "remove directory " + m.Data, func(context.Context) error { return os.Remove(data) }})
	case err == nil && len(added) > 0:
		out = append(out, action{change{}, fmt.Sprintf("move what is in %s since then, the fence last, to %s.removed-*", m.Data, m.Data), func(context.Context) error {
			return moveAside(data, aside, added, m.Entries == nil)
		}})
	}
	return out
}

// moveAside renames the directory to aside if whole is set, and otherwise moves the named entries there, the
// fence last. A mount point cannot be renamed, so its entries go into a subdirectory.
func moveAside(dir, aside string, names []string, whole bool) error {
	var in, over unix.Stat_t
	if err := errors.Join(unix.Stat(dir, &in), unix.Stat(filepath.Dir(dir), &over)); err != nil {
		return fmt.Errorf("look at %s: %w", dir, err)
	}
	switch mounted := in.Dev != over.Dev || isMountPoint(dir); {
	case mounted:
		aside = filepath.Join(dir, filepath.Base(aside))
	case whole:
		return durable.MoveAside(dir, aside)
	}
	slices.SortFunc(names, func(a, b string) int { return boolInt(a == "fence.json") - boolInt(b == "fence.json") })
	return durable.Mover{Entries: names}.MoveAside(dir, aside)
}

// isMountPoint also finds a bind mount within one filesystem. Linux before 5.8 does not report that.
func isMountPoint(dir string) bool {
	var info unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, dir, 0, 0, &info)
	return err == nil && info.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

// boolInt returns 1 for true and 0 for false, for sorting.
func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
