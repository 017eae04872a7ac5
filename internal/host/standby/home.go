package standby

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// homeDropIn lets a unit reach K3s's folders where ProtectHome= hides them.
const homeDropIn = "suffrage-home.conf"

// renderHomeDropIn returns the drop-in that lets a unit reach K3s's files in a home folder, or "" if there are
// none. With ProtectHome=yes, ReadWritePaths= has no effect there. With tmpfs the home folders stay hidden,
// except for what is bound into them.
func (h Host) renderHomeDropIn(unit string) string {
	read, write := []string{h.K3s.DataDir, filepath.Dir(h.K3s.ConfigDir)}, h.k3sDirectories()
	if unit != agentUnit {
		write = nil
	}
	mounts, binds := "", ""
	for _, dir := range read {
		if dir = h.resolveLinks(dir); h.isInHome(dir) {
			mounts, binds = mounts+"RequiresMountsFor="+dir+"\n", binds+"BindReadOnlyPaths=-"+dir+"\n"
		}
	}
	for _, dir := range write {
		if dir = h.resolveLinks(dir); h.isInHome(dir) {
			binds += "BindPaths=-" + dir + "\n"
		}
	}
	if binds == "" {
		return ""
	}
	return "# K3s has files in a home folder. The service sees only those.\n[Unit]\n" + mounts + "[Service]\nProtectHome=tmpfs\n" + binds
}

// renderLinkDropIn returns the drop-in that lets the agent write where a link in the datastore's path leads, or "".
func (h Host) renderLinkDropIn() string {
	paths := ""
	for _, dir := range []string{filepath.Dir(h.Datastore), h.Datastore} {
		if _, err := os.Readlink(h.underRoot(dir)); err == nil {
			paths += "ReadWritePaths=-" + h.resolveLinks(dir) + "\n"
		}
	}
	if paths == "" {
		return ""
	}
	return "# A link leads to K3s's datastore. The agent measures that disk, and moves the datastore aside.\n[Service]\n" + paths
}

// isInHome reports whether ProtectHome= hides a path. On some systems /home is a link.
func (h Host) isInHome(path string) bool {
	return slices.ContainsFunc([]string{"/home", "/root"}, func(home string) bool { return strings.HasPrefix(path+"/", h.resolveLinks(home)+"/") })
}

// resolveLinks follows the links in the part of a path that exists.
func (h Host) resolveLinks(path string) string {
	if target, err := filepath.EvalSymlinks(h.underRoot(path)); err == nil {
		return filepath.Join("/", h.StripRoot(target))
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(h.resolveLinks(parent), filepath.Base(path))
	}
	return path
}
