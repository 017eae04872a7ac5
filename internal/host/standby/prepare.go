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
	"suffrage/membership/host"
)

// action is one planned change. The manifest records it only if it has a Kind.
type action struct {
	change
	// description tells the owner what it does.
	description string
	apply       func(context.Context) error
}

// Prepare makes this host a standby: it creates the directories, the fence and the units that are missing. It
// returns a line for each change. With dry it only returns the lines.
func (h Host) Prepare(ctx context.Context, dry bool) (did []string, err error) {
	if !dry {
		if os.Geteuid() != 0 && h.Root == "" {
			return nil, advice.Errorf("standby: only root can prepare a host: %s; --dry-run says what that would do",
				advice.Sudo("suffrage standby prepare"))
		}
	}
	todo, err := h.planPrepare(ctx)
	if err == nil {
		err = h.checkWritable(todo)
	}
	if err != nil || len(todo) == 0 {
		return nil, err
	}
	if dry {
		for _, a := range todo {
			did = append(did, a.description)
		}
		return did, nil
	}
	unlock, err := h.lockManifest()
	if err != nil {
		return nil, err
	}
	defer unlock()
	if todo, err = h.planPrepare(ctx); err != nil { // somebody else may just have done it
		return nil, err
	}
	m, err := h.readManifest()
	if err == nil && m == nil {
		m, err = h.newManifest()
	}
	if err != nil {
		return nil, err
	}
	m.K3sReleased = false
	for _, a := range todo {
		if a.Kind != "" {
			m.recordChange(a.change)
		}
		if err := h.saveManifest(m); err != nil { // even for a fence alone, because the manifest lists what the data directory had
			return did, err
		}
		if err := a.apply(ctx); err != nil {
			return did, fmt.Errorf("standby: %s: %w; given again it goes on from here", a.description, err)
		}
		did = append(did, a.description)
	}
	return did, nil
}

// planPrepare returns Prepare's actions. The data directory and the fence come first, and units are enabled
// last, so that no boot starts an unfenced server.
func (h Host) planPrepare(ctx context.Context) ([]action, error) {
	uid, gid, err := h.lookupServiceUser()
	if errors.Is(err, errNoUser) {
		err = fmt.Errorf("%w: %s", err, h.checkServiceUser().Help)
	}
	if err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	}
	if c := h.checkUserNamespaces(); c.State != OK && !h.inContainer() { // before units are laid down that could not start
		return nil, fmt.Errorf("standby: prepare: %s: %s", c.Found, c.Help)
	}
	repair, err := h.planRepair(ctx, uid, gid)
	if err != nil {
		return nil, err
	}
	if err := h.checkDatastoreNotMoved(ctx); err != nil {
		return nil, err
	}
	if err := h.CheckTwin(); err != nil {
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
	var fence []action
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
	files, err := h.planFiles()
	if err == nil {
		err = h.requireNodeIP(ctx, files)
	}
	if err != nil {
		return nil, err
	}
	files = h.insertMarker(files)
	units, unitsErr := h.planUnits(ctx, len(files) > 0)
	before, after, err := h.planAdditions(ctx, files, len(fence)+len(repair.retire) > 0)
	return slices.Concat(todo, fence, before, files, units, after, repair.start), cmp.Or(unitsErr, err)
}

// planDir plans to create a directory and its parents, as far as they are missing.
func (h Host) planDir(path string, f fileState) (out []action) {
	if _, err := os.Lstat(h.underRoot(path)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if up := filepath.Dir(path); up != path {
		out = h.planDir(up, fileState{Mode: 0o755, UID: os.Geteuid(), GID: os.Getegid()})
	}
	return append(out, h.planMkdir(path, f))
}

// planMkdir plans to create one directory with the mode and owner of f.
func (h Host) planMkdir(path string, f fileState) action {
	at := h.underRoot(path)
	return action{change{Kind: madeDirectory, Path: path}, "make directory " + path, func(context.Context) error {
		return durable.InDir(at, func(dir *os.Root, name string) error {
			if err := dir.Mkdir(name, 0o700); err != nil {
				return err
			}
			return errors.Join(dir.Chmod(name, f.Mode), dir.Lchown(name, f.UID, f.GID), durable.Sync(dir.Name()))
		})
	}}
}

// planDataDir plans to create the data directory, or to correct its owner and mode.
func (h Host) planDataDir(uid, gid int) ([]action, error) {
	if _, err := os.Lstat(h.underRoot(h.Data)); errors.Is(err, fs.ErrNotExist) {
		return h.planDir(h.Data, fileState{Mode: dataMode, UID: uid, GID: gid}), nil
	}
	return h.planOwner(h.Data, uid, gid, dataMode)
}

// planOwner plans to give an existing directory to the services' user, and to take away permissions beyond most.
func (h Host) planOwner(dir string, uid, gid int, most fs.FileMode) ([]action, error) {
	at := h.underRoot(dir)
	was, err := readFileState(at)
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
	return []action{{change{Kind: madeDirectory, Path: dir, Was: was}, say, func(context.Context) error {
		return errors.Join(os.Lchown(at, uid, gid), os.Chmod(at, mode))
	}}}, nil
}

// planServiceFolders plans the folders that only some services may write or see. They must exist early, because
// systemd grants and hides only what exists when it starts a unit (systemd.exec(5), ReadWritePaths=). The
// actions must follow those of planDataDir.
func (h Host) planServiceFolders(uid, gid int) (out []action) {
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
		f := fileState{Mode: mode, UID: uid, GID: gid}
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
func (h Host) planK3sDirs() (out []action) {
	made := map[string]bool{}
	for _, dir := range h.k3sDirectories() {
		mode := fs.FileMode(0o755)
		if filepath.Dir(dir) == filepath.Clean(h.K3s.DataDir) {
			mode = 0o700
		}
		for _, a := range h.planDir(dir, fileState{Mode: mode, UID: os.Geteuid(), GID: os.Getegid()}) {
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
		s, err := h.readStanding()
		if err != nil || s.Fence != "" || h.explainNoFenceNeeded(s) != "" {
			return false, err
		}
		running, _, err := h.isServerRunning(ctx)
		if err != nil || !running {
			return err == nil, err
		}
		if ctx.Err() == nil && time.Now().Before(end) {
			continue
		}
		return false, fmt.Errorf("%s runs here without a datastore in %s: then this host is no standby, and a fence would keep its server from starting again; look at member.data_dir (k3s.data_dir)", h.serverUnitName(), h.Datastore)
	}
}

// datastoreTimeout is how long a server that has just started may take to make its datastore.
const datastoreTimeout = 5 * time.Second

// blockStarts keeps members from starting and the fence from changing, until the result is closed.
func (h Host) blockStarts(ctx context.Context, uid, gid int) (*host.Preparing, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, orderTimeout, errors.New("an order is carried out here"))
	defer cancel()
	return host.Prepare(ctx, h.underRoot(h.Data), uid, gid)
}

// orderTimeout limits the wait for an order that is under way.
const orderTimeout = 10 * time.Second

// planFence plans to fence a host that is no voter. The action checks that again under the lock, because a
// running agent may get an order at any moment.
func (h Host) planFence(ctx context.Context, uid, gid int) ([]action, error) {
	if h.External {
		return nil, nil
	}
	if wanted, err := h.needsFence(ctx); err != nil {
		return nil, fmt.Errorf("standby: prepare: %w", err)
	} else if !wanted {
		return nil, nil
	}
	path := filepath.Join(h.Data, "fence.json")
	return []action{{change{}, "put up the fence, " + path, func(ctx context.Context) error {
		lock, err := h.blockStarts(ctx, uid, gid)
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
func (h Host) planFiles() (out []action, err error) {
	made := map[string]bool{}
	for _, s := range h.shippedFiles() {
		if s.packaged {
			continue
		}
		dir := filepath.Dir(s.path)
		if _, err := os.Stat(h.underRoot(dir)); dir == filepath.Dir(byHand.rules) && errors.Is(err, fs.ErrNotExist) {
			continue // no polkit: the check says so
		}
		was, err := readFileState(h.underRoot(s.path))
		if err != nil {
			return nil, fmt.Errorf("standby: prepare: %w", err)
		}
		if was != nil && string(was.Content) == s.content {
			continue
		}
		for _, a := range h.planDir(dir, fileState{Mode: 0o755, UID: os.Geteuid(), GID: os.Getegid()}) {
			if !made[a.Path] {
				made[a.Path] = true
				out = append(out, a)
			}
		}
		out = append(out, action{change{Kind: wroteFile, Path: s.path, Was: was, Wrote: checksum([]byte(s.content))}, "write " + s.path, func(context.Context) error {
			return replaceFile(h.underRoot(s.path), []byte(s.content), fileState{Mode: 0o644, UID: os.Geteuid(), GID: os.Getegid()})
		}})
	}
	return out, nil
}

// planUnits plans to reload systemd if unit files change, and to enable the units that must start at boot. The
// fence still decides whether a server starts.
func (h Host) planUnits(ctx context.Context, written bool) (out []action, err error) {
	m, err := h.readManifest()
	if err != nil {
		return nil, err
	}
	stale := written
	var enables []action
	for _, u := range h.requiredUnits() {
		f, err := h.Systemd.File(ctx, u.Systemd)
		if err != nil {
			return nil, fmt.Errorf("standby: prepare: %w", err)
		}
		stale = stale || f.Stale
		_, ours := h.findShippedUnit(u.Name)
		wanted := u.startsAtBoot && f.Enabled != "enabled" || u.startsWithServer && !m.hasChange(enabledUnit, u.Name)
		canEnable := f.Loaded == "loaded" || ours && f.Loaded != "masked"
		if !wanted || !canEnable {
			continue // Check reports a unit that is masked or missing
		}
		enables = append(enables, h.planEnable(u.Name))
	}
	if stale {
		out = append(out, action{change{}, "have systemd read its files again", h.Systemd.Reload})
	}
	alias, err := h.planKillallAlias(ctx)
	return slices.Concat(out, alias, enables), err
}

// planEnable plans to enable a unit. The manifest records that, so that Remove disables it.
func (h Host) planEnable(unit string) action {
	return action{change{Kind: enabledUnit, Path: unit}, "enable " + unit, func(ctx context.Context) error {
		return h.Systemd.Enable(ctx, unit, true)
	}}
}
