package leaving

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/durable"
	"suffrage/internal/host/manifest"
	"suffrage/membership/host"
)

// planMoveDataAside plans to move the datastore aside, and all that came into the data directory since Prepare.
// It deletes no data, and leaves K3s's datastore to Hold.
func (h Host) planMoveDataAside(m *manifest.Manifest) (out []manifest.Action) {
	data, aside := h.underRoot(m.Data), h.underRoot(m.Data)+"."+durable.AsideMark("removed", h.Now())
	if in, err := filepath.Rel(m.Data, h.Datastore); h.K3s == nil && (err != nil || !filepath.IsLocal(in)) {
		if s, err := h.ReadStanding(); err != nil || s.Datastore {
			out = append(out, manifest.Action{Description: "move the datastore " + h.Datastore + " aside", Apply: func(context.Context) error {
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
		out = append(out, manifest.Action{Description: "remove directory " + m.Data, Apply: func(context.Context) error {
			return os.Remove(data)
		}})
	case err == nil && len(added) > 0:
		say := fmt.Sprintf("move what is in %s since then, the fence last, to %s.removed-*", m.Data, m.Data)
		out = append(out, manifest.Action{Description: say, Apply: func(context.Context) error {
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
