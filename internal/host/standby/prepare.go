package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/host/manifest"
	"suffrage/membership/host"
)

// Prepare makes this host a standby: it creates the directories, the fence and the units that are missing. It
// returns a line for each change. With dry it only returns the lines.
func (h Host) Prepare(ctx context.Context, dry bool) (did []string, err error) {
	if !dry {
		if os.Geteuid() != 0 && h.Root == "" {
			return nil, advice.Errorf("standby: only root can prepare a host: %s; --dry-run says what that would do",
				advice.Sudo("suffrage standby prepare"))
		}
		if did, err = h.loadOwnersUnit(ctx); err != nil {
			return nil, err
		}
	}
	todo, err := h.PlanPrepare(ctx)
	if err == nil {
		err = h.checkWritable(todo)
	}
	if err != nil || len(todo) == 0 {
		return did, err
	}
	if dry {
		for _, a := range todo {
			did = append(did, a.Description)
		}
		return did, nil
	}
	unlock, err := h.Files().Lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	if todo, err = h.PlanPrepare(ctx); err != nil { // somebody else may just have done it
		return nil, err
	}
	applied, err := h.applyAndCheckTwin(ctx, todo)
	if err != nil {
		return append(did, applied...), err
	}
	followed, err := h.applyFollow(ctx) // systemd may have found more of the owner's unit at its reload
	return slices.Concat(did, applied, followed), err
}

// loadOwnersUnit reloads systemd if the owner has changed K3s's unit, because the twin is made from what systemd reports.
func (h Host) loadOwnersUnit(ctx context.Context) (did []string, _ error) {
	owner := h.findTwinPair().Owner
	if owner == "" {
		return nil, nil
	}
	f, err := h.Systemd.File(ctx, host.Systemd{Name: owner})
	if err != nil || !f.Stale {
		return nil, err
	}
	return manifest.Apply(ctx, []manifest.Action{h.planReload()}, false)
}

// planReload plans to have systemd load the units again. That restarts nothing.
func (h Host) planReload() manifest.Action {
	return manifest.Action{Description: "have systemd read its files again", Apply: h.Systemd.Reload}
}

// applyRecorded records each action in the manifest, and applies it. The caller has the lock.
func (h Host) applyRecorded(ctx context.Context, todo []manifest.Action) (did []string, _ error) {
	m, err := h.Files().Read()
	if err == nil && m == nil {
		// suffrage join has just written the host list, and a host that leaves does not keep it.
		m, err = h.Files().New(h.Data, h.Now(), fleetFolder)
	}
	if err != nil {
		return nil, err
	}
	m.K3sReleased = false
	for _, a := range todo {
		if a.Kind != "" {
			m.RecordChange(a.Change)
		}
		if err := h.Files().Save(m); err != nil { // even for a fence alone, because the manifest lists what the data directory had
			return did, err
		}
		if err := a.Apply(ctx); err != nil {
			return did, fmt.Errorf("standby: %s: %w; given again it goes on from here", a.Description, err)
		}
		did = append(did, a.Description)
	}
	return did, nil
}

// PlanPrepare returns Prepare's actions. The data directory and the fence come first, and units are enabled
// last, so that no boot starts an unfenced server.
func (h Host) PlanPrepare(ctx context.Context) ([]manifest.Action, error) {
	uid, gid, err := h.LookupServiceUser()
	if errors.Is(err, errNoUser) {
		err = fmt.Errorf("%w: %s", err, h.checkServiceUser().Help)
	}
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}
	if c := h.checkUserNamespaces(); c.State != OK && !h.InContainer() { // before units are laid down that could not start
		return nil, fmt.Errorf("standby: prepare: %s: %s", c.Found, c.Help)
	}
	repair, err := h.planRepair(ctx, uid, gid)
	if err != nil {
		return nil, err
	}
	if err := h.checkDatastoreNotMoved(ctx); err != nil {
		return nil, err
	}
	twin, err := h.planTwin(ctx)
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}
	if err := h.checkRoleIsUnchanged(ctx); err != nil {
		return nil, err
	}
	todo, err := h.planDataDir(uid, gid)
	if err != nil {
		return nil, err
	}
	if h.K3s != nil { // a package that came before K3s gave it to the user suffrage
		own, err := h.planOwner(h.Dir, uid, gid, 0o755)
		if err != nil {
			return nil, err
		}
		todo = append(todo, own...)
	}
	var fence []manifest.Action
	if repair.retire == nil { // it puts up the fence itself
		fence, err = h.planFence(ctx, uid, gid)
	}
	if err != nil {
		return nil, err
	}
	todo = append(todo, repair.retire...)
	todo = append(todo, h.planServiceFolders(uid, gid)...)
	todo = append(todo, h.planCertificateLinks(uid, gid)...)
	todo = append(todo, h.planK3sDirs()...)
	guard, startGuard, err := h.planUninstallGuard(ctx)
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}
	files, err := h.planFiles(append(h.shippedFiles(), guard...))
	files = append(files, twin...) // last, because it must not start without its drop-ins
	if err == nil {
		err = h.requireNodeIP(ctx, files)
	}
	if err != nil {
		return nil, err
	}
	files = h.insertMarker(ctx, files, len(fence)+len(repair.retire) > 0)
	units, unitsErr := h.planUnits(ctx, len(files) > 0)
	before, after, err := h.planAdditions(ctx, files, len(fence)+len(repair.retire) > 0)
	resume, resumeErr := h.planResume()
	return slices.Concat(todo, fence, before, files, units, startGuard, after, resume, repair.start), cmp.Or(unitsErr, err, resumeErr)
}

// planDir plans to create a directory and its parents, as far as they are missing.
func (h Host) planDir(path string, f manifest.FileState) (out []manifest.Action) {
	if _, err := os.Lstat(h.underRoot(path)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if up := filepath.Dir(path); up != path {
		out = h.planDir(up, manifest.FileState{Mode: 0o755, UID: os.Geteuid(), GID: os.Getegid()})
	}
	return append(out, h.planMkdir(path, f))
}

// planMkdir plans to create one directory with the mode and owner of f.
func (h Host) planMkdir(path string, f manifest.FileState) manifest.Action {
	at := h.underRoot(path)
	return manifest.Action{Change: manifest.Change{Kind: manifest.MadeDirectory, Path: path}, Description: "make directory " + path,
		Apply: func(context.Context) error {
			return durable.InDir(at, func(dir *os.Root, name string) error {
				if err := dir.Mkdir(name, 0o700); err != nil {
					return err
				}
				return errors.Join(dir.Chmod(name, f.Mode), dir.Lchown(name, f.UID, f.GID), durable.Sync(dir.Name()))
			})
		}}
}

// planDataDir plans to create the data directory, or to correct its owner and mode.
func (h Host) planDataDir(uid, gid int) ([]manifest.Action, error) {
	if _, err := os.Lstat(h.underRoot(h.Data)); errors.Is(err, fs.ErrNotExist) {
		return h.planDir(h.Data, manifest.FileState{Mode: dataMode, UID: uid, GID: gid}), nil
	}
	return h.planOwner(h.Data, uid, gid, dataMode)
}

// planOwner plans to give an existing directory to the services' user, and to take away permissions beyond most.
func (h Host) planOwner(dir string, uid, gid int, most fs.FileMode) ([]manifest.Action, error) {
	at := h.underRoot(dir)
	was, err := manifest.ReadFileState(at)
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}
	if was == nil {
		return nil, nil
	}
	mode := was.Mode & most
	if was.UID == uid && was.Mode == mode {
		return nil, nil
	}
	say := fmt.Sprintf("give %s to user %d, with mode %04o", dir, uid, mode)
	return []manifest.Action{{Change: manifest.Change{Kind: manifest.MadeDirectory, Path: dir, Was: was}, Description: say,
		Apply: func(context.Context) error {
			return errors.Join(os.Lchown(at, uid, gid), os.Chmod(at, mode))
		}}}, nil
}

// planServiceFolders plans the folders that only some services may write or see. They must exist early, because
// systemd grants and hides only what exists when it starts a unit (systemd.exec(5), ReadWritePaths=). The
// actions must follow those of planDataDir.
func (h Host) planServiceFolders(uid, gid int) (out []manifest.Action) {
	for _, name := range append([]string{fleetFolder}, hiddenFromMember...) {
		path, mode := filepath.Join(h.Data, name), fs.FileMode(0o700)
		switch {
		case name == fleetFolder:
			mode = 0o755
		case name == decisionsFolder:
			path, mode = h.Records, dataMode
		case h.K3s != nil: // there is no member to hide it from
			continue
		}
		f := manifest.FileState{Mode: mode, UID: uid, GID: gid}
		if filepath.Dir(path) != filepath.Clean(h.Data) {
			out = append(out, h.planDir(path, f)...)
		} else if _, err := os.Lstat(h.underRoot(path)); errors.Is(err, fs.ErrNotExist) {
			out = append(out, h.planMkdir(path, f))
		}
	}
	return out
}

// planK3sDirs plans to create K3s's directories in which Suffrage's agent writes. Those in K3s's data directory
// get the mode that K3s would give them.
func (h Host) planK3sDirs() (out []manifest.Action) {
	made := map[string]bool{}
	for _, dir := range h.k3sDirectories() {
		mode := fs.FileMode(0o755)
		if filepath.Dir(dir) == filepath.Clean(h.K3s.DataDir) {
			mode = 0o700
		}
		for _, a := range h.planDir(dir, manifest.FileState{Mode: mode, UID: os.Geteuid(), GID: os.Getegid()}) {
			if !made[a.Path] {
				made[a.Path] = true
				out = append(out, a)
			}
		}
	}
	return out
}

// needsFence reports whether the host is neither fenced nor a voter. If a server runs, it waits for its
// datastore to appear, and fails if none does.
func (h Host) needsFence(ctx context.Context) (bool, error) {
	for end := time.Now().Add(datastoreTimeout); ; time.Sleep(datastoreTimeout / 50) {
		s, err := h.ReadStanding()
		if err != nil || s.Fence != "" || h.explainNoFenceNeeded(s) != "" {
			return false, err
		}
		running, _, err := h.IsServerRunning(ctx)
		if err != nil || !running {
			return err == nil, err
		}
		if ctx.Err() == nil && time.Now().Before(end) {
			continue
		}
		return false, fmt.Errorf("%s runs here without a datastore in %s: then this host is no standby, and a fence would keep its "+
			"server from starting again; look at member.data_dir (k3s.data_dir)", h.ServerUnitName(), h.Datastore)
	}
}

// datastoreTimeout is how long a server that has just started may take to make its datastore.
const datastoreTimeout = 5 * time.Second

// BlockStarts keeps members from starting and the fence from changing, until the result is closed.
func (h Host) BlockStarts(ctx context.Context, uid, gid int) (*host.Preparing, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, orderTimeout, errors.New("an order is carried out here"))
	defer cancel()
	return host.Prepare(ctx, h.underRoot(h.Data), uid, gid)
}

// orderTimeout limits the wait for an order that is under way.
const orderTimeout = 10 * time.Second

// planFence plans to fence a host that is no voter. The action checks that again under the lock, because a
// running agent may get an order at any moment.
func (h Host) planFence(ctx context.Context, uid, gid int) ([]manifest.Action, error) {
	if h.External {
		return nil, nil
	}
	if wanted, err := h.needsFence(ctx); err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	} else if !wanted {
		return nil, nil
	}
	path := filepath.Join(h.Data, "fence.json")
	return []manifest.Action{{Description: "put up the fence, " + path, Apply: func(ctx context.Context) error {
		lock, err := h.BlockStarts(ctx, uid, gid)
		if err != nil {
			return err
		}
		defer lock.Close()
		if wanted, err := h.needsFence(ctx); err != nil {
			return err
		} else if !wanted {
			return errors.New("an order was carried out here just now")
		}
		return lock.PutFence(h.Now())
	}}}, nil
}

// planFiles plans to write the units, drop-ins and polkit rules that are missing or differ. It leaves a
// package's files alone.
func (h Host) planFiles(files []ShippedFile) (out []manifest.Action, err error) {
	made := map[string]bool{}
	for _, s := range files {
		if s.packaged {
			continue
		}
		dir := filepath.Dir(s.Path)
		if _, err := os.Stat(h.underRoot(dir)); dir == filepath.Dir(byHand.rules) && errors.Is(err, fs.ErrNotExist) {
			continue // no polkit: the check says so
		}
		write, err := h.planFile(s)
		if err != nil {
			return nil, err
		}
		if len(write) == 0 {
			continue
		}
		for _, a := range h.planDir(dir, manifest.FileState{Mode: 0o755, UID: os.Geteuid(), GID: os.Getegid()}) {
			if !made[a.Path] {
				made[a.Path] = true
				out = append(out, a)
			}
		}
		out = append(out, write...)
	}
	return out, nil
}

// planFile plans to write a file that the manifest records, unless it has its content.
func (h Host) planFile(s ShippedFile) ([]manifest.Action, error) {
	was, err := manifest.ReadFileState(h.underRoot(s.Path))
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}
	if was != nil && string(was.Content) == s.Content {
		return nil, nil
	}
	write := manifest.Action{Description: "write " + s.Path,
		Change: manifest.Change{Kind: manifest.WroteFile, Path: s.Path, Was: was, Wrote: manifest.Checksum([]byte(s.Content))},
		Apply: func(context.Context) error {
			return manifest.ReplaceFile(h.underRoot(s.Path), []byte(s.Content),
				manifest.FileState{Mode: 0o644, UID: os.Geteuid(), GID: os.Getegid()})
		}}
	return []manifest.Action{write}, nil
}
