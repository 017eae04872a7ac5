package standby

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/datafence"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// K3s passes data-dir and wal-dir from etcd-arg on to etcd, but does not follow them itself. It knows its
// datastore only by server/db/etcd/member/wal, restores only to that place, and moves only that
// folder aside (IsInitialized, Restore and Register in pkg/etcd). So with these arguments K3s takes every start for
// its first, and a restored or rejoined member meets an old log. Suffrage refuses them.

const datastorePage = "docs/7-background/k3s.md#where-k3s-keeps-its-data"

// k3sDatastore is where K3s's server would have its datastore at its next start.
type k3sDatastore struct {
	// dir is the folder in which K3s looks. It has the tombstone.
	dir string
	// etcdDir and walDir are the folders that etcd uses.
	etcdDir, walDir string
	// moves are the settings that put one of these elsewhere than Suffrage looks.
	moves []k3sconfig.Obstacle
}

// locateK3sDatastore finds the datastore by K3s's settings. dataDir is k3s.data_dir. If it is empty, K3s may have any.
func locateK3sDatastore(u k3sconfig.Unit, s k3sconfig.Settings, dataDir string) (d k3sDatastore) {
	given := findK3sDataDir(u, s, cmp.Or(dataDir, distro.K3s.Paths.DataDir))
	if dataDir != "" && !isSameDir(filepath.Join(u.Root, given.Value), filepath.Join(u.Root, dataDir)) {
		d.moves = []k3sconfig.Obstacle{{
			Found: fmt.Sprintf("K3s's data-dir is %s by %s, and k3s.data_dir is %s", given.Value, given.From, dataDir),
			Help:  fmt.Sprintf("set both to the folder that has K3s's data, and run: %s", prepareCommand),
		}}
	}
	followArgument := func(name, usual string) string {
		arg := findEtcdArgument(s, name)
		if arg.Value == "" {
			return ""
		}
		dir := filepath.Clean(arg.Value)
		if !filepath.IsAbs(dir) { // K3s's server works in this folder
			dir = filepath.Join(given.Value, "server", dir)
		}
		if dir != usual {
			d.moves = append(d.moves, k3sconfig.Obstacle{
				Found: fmt.Sprintf("etcd-arg in %s has %s=%s, but K3s and Suffrage look only in %s", arg.From, name, arg.Value, usual),
				Help:  fmt.Sprintf("take %s out; if etcd has used it, first stop K3s and move those files back (%s)", name, datastorePage),
			})
		}
		return dir
	}
	d.dir = distro.Paths{DataDir: given.Value}.Datastore()
	d.etcdDir = cmp.Or(followArgument("data-dir", d.dir), d.dir)
	d.walDir = cmp.Or(followArgument("wal-dir", datafence.WALDir(d.dir)), datafence.WALDir(d.etcdDir))
	return d
}

// K3sEtcdDirs returns the data directory and the log's directory that K3s's settings give its etcd.
func K3sEtcdDirs(s k3sconfig.Settings, dataDir string) (etcdDir, walDir string) {
	d := locateK3sDatastore(k3sconfig.Unit{}, s, dataDir)
	return d.etcdDir, d.walDir
}

// K3sDataDir returns the data directory that K3s's settings name, or else the usual one.
func K3sDataDir(u k3sconfig.Unit, s k3sconfig.Settings) string {
	return findK3sDataDir(u, s, distro.K3s.Paths.DataDir).Value
}

// findK3sDataDir returns K3s's data directory as an absolute path, or fallback if that is not certain. A wrapper
// may name one that Suffrage cannot see. For a path that depends on the unit it assumes that K3s runs as root, in /,
// if that leads to a server's data.
func findK3sDataDir(u k3sconfig.Unit, s k3sconfig.Settings, fallback string) k3sconfig.Setting {
	given := s.Last("data-dir")
	if given.Value == "" && len(u.Program) > 0 && filepath.Base(u.Program[0]) == "k3s" {
		return k3sconfig.Setting{Value: distro.K3s.Paths.DataDir, From: "default"}
	}
	dir := filepath.Join("/", homeMarks.Replace(given.Value))
	isCertain := dir == filepath.Clean(given.Value)
	if !isCertain && (given.Value == "" || !(Host{Root: u.Root}).isDir(filepath.Join(dir, "server", "db"))) {
		dir = fallback
	}
	return k3sconfig.Setting{Value: dir, From: given.From}
}

// homeMarks are what K3s replaces in data-dir (pkg/util/home).
var homeMarks = strings.NewReplacer("${HOME}", "/root", "$HOME", "/root", "~", "/root")

// findEtcdArgument returns the value that etcd-arg gives one of etcd's settings. The last one counts, and
// etcd ignores the case of its name. Some builds of K3s take a comma as the start of the next argument.
func findEtcdArgument(s k3sconfig.Settings, name string) (found k3sconfig.Setting) {
	for _, arg := range s["etcd-arg"] {
		matches := false
		for part := range strings.SplitSeq(arg.Value, ",") {
			if key, value, isArgument := strings.Cut(part, "="); isArgument {
				if matches = strings.EqualFold(strings.TrimLeft(key, "-"), name); matches {
					found = k3sconfig.Setting{Value: value, From: arg.From}
				}
			} else if matches {
				found.Value += "," + part
			}
		}
	}
	return found
}

// isSameDir reports whether two paths are equal, or lead to the same folder.
func isSameDir(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return a == b || errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// CheckK3sDatastore refuses settings with which K3s or its etcd keep the datastore elsewhere than at the usual place
// in dataDir. If dataDir is empty, K3s may have any. Call it before anything that moves, copies or restores that
// datastore.
func CheckK3sDatastore(u k3sconfig.Unit, s k3sconfig.Settings, dataDir string) error {
	return locateK3sDatastore(u, s, dataDir).explainMove(u.Root)
}

// explainMove names the first setting that moves the datastore, or returns nil.
func (d k3sDatastore) explainMove(root string) error {
	if len(d.moves) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %s", Host{Root: root}.StripRoot(d.moves[0].Found), d.moves[0].Help)
}

// findMovedDatastore returns K3s's datastore if a setting moves it. It returns nil if the settings cannot be read.
func (h Host) findMovedDatastore(ctx context.Context) (*k3sDatastore, k3sconfig.Settings) {
	if h.K3s == nil {
		return nil, nil
	}
	u, err := h.ReadK3sUnit(ctx, h.ServerUnit())
	if err != nil {
		return nil, nil
	}
	s, err := u.Settings(h.K3s.ConfigDir)
	if err != nil {
		return nil, nil
	}
	if d := locateK3sDatastore(u, s, h.K3s.DataDir); len(d.moves) > 0 {
		return &d, s
	}
	return nil, nil
}

// checkDatastoreNotMoved refuses to prepare a server whose datastore a setting moves. Prepare could take it for a
// standby, and fence it. A host that is fenced or has no data passes, and Check keeps it from a vote.
func (h Host) checkDatastoreNotMoved(ctx context.Context) error {
	d, _ := h.findMovedDatastore(ctx)
	if d == nil || host.Fenced(h.underRoot(h.Data)) != nil || h.hasOutdatedServerTwin(ctx) && h.hasMemberDir(h.Datastore) {
		return nil
	}
	if !h.hasMemberDir(d.etcdDir) && !h.hasMemberDir(h.Datastore) {
		return nil
	}
	return fmt.Errorf("nothing was changed on %s: %w", h.Entry.Name, d.explainMove(h.Root))
}

// hasMemberDir reports whether etcd has ever started in a data directory.
func (h Host) hasMemberDir(etcdDir string) bool { return h.isDir(filepath.Join(etcdDir, "member")) }

func (h Host) isDir(path string) bool {
	info, err := os.Stat(h.underRoot(path))
	return err == nil && info.IsDir()
}

// isIntact reports whether etcd would start as the member that it was.
func (h Host) isIntact(d *k3sDatastore) bool {
	entries, _ := os.ReadDir(h.underRoot(d.walDir)) // etcd could not read it either
	hasLog := slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasSuffix(e.Name(), ".wal") })
	return hasLog && h.hasMemberDir(d.etcdDir) && !datafence.HasTombstone(h.underRoot(d.dir))
}

// checkMovedStart lets K3s start on a moved datastore if that is intact, and K3s would use it.
func (h Host) checkMovedStart(d *k3sDatastore, s k3sconfig.Settings) error {
	refuse := func(why string) error {
		return advice.Errorf("K3s on %s %s: %s\n  → %s", h.Entry.Name, why, h.StripRoot(d.moves[0].Found), d.moves[0].Help)
	}
	clusterInit, _ := s.On("cluster-init") // K3s does not start with an invalid value
	joins := s.Last("server").Value != "" && len(h.checkK3sToken(s)) == 0
	switch {
	case !h.isIntact(d):
		return refuse("would not find a usable datastore, and could start a second cluster")
	case s.Last("token-file").Value == h.K3s.tokenFile() && len(h.checkK3sToken(s)) > 0: // Prepare has set that
		return refuse("would wait for its token in " + h.K3s.tokenFile())
	case h.isDir(datafence.WALDir(d.dir)): // K3s sees its datastore
		return nil
	case !clusterInit && !joins, s.Last("datastore-endpoint").Value != "":
		return refuse("would not start etcd, and would run a second cluster on another datastore")
	}
	if err := host.CheckStoredSwap(h.underRoot(h.Data)); err != nil { // K3s would join again if its member is gone
		return fmt.Errorf("K3s on %s does not see its datastore: %s: %w", h.Entry.Name, h.StripRoot(d.moves[0].Found), err)
	}
	return nil
}
