package pressure

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	systemd "github.com/coreos/go-systemd/v22/dbus"
	"github.com/godbus/dbus/v5"
)

// busTimeout limits the questions to systemd.
const busTimeout = 5 * time.Second

// Scope says whose limits count. It stays valid when the process ends. The zero value means this process, whose limits are
// etcd's too in a shared container.
type Scope struct {
	// pid is etcd's process, and cgroups its file of that name in procfs.
	pid     int
	cgroups string
	// unitGroup is the control group of etcd's unit. systemd removes it when the unit ends, and its limit with it.
	unitGroup    string
	hasMemoryMax bool
}

// IsKnown reports whether the scope is etcd's.
func (s Scope) IsKnown() bool { return s != Scope{} }

// ScopeOfProcess returns the scope of a running process.
func ScopeOfProcess(root string, pid int) Scope {
	return Scope{pid: pid, cgroups: readCgroups(root, strconv.Itoa(pid))}
}

// ScopeOfUnit asks systemd, which tells that to every user. It returns the zero value without systemd, and for a stopped unit.
func ScopeOfUnit(ctx context.Context, unit string) Scope {
	ctx, cancel := context.WithTimeout(ctx, busTimeout)
	defer cancel()
	bus, err := dbus.ConnectSystemBus(dbus.WithContext(ctx))
	if err != nil {
		return Scope{}
	}
	defer bus.Close() //nolint:errcheck // it has only answered questions

	get := func(unit, kind, property string, value any) error {
		const name = "org.freedesktop.systemd1"
		object := bus.Object(name, dbus.ObjectPath("/org/freedesktop/systemd1/unit/"+systemd.PathBusEscape(unit)))
		return object.CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, name+"."+kind, property).Store(value)
	}

	var state, slice, parent string
	var memoryMax uint64
	err = errors.Join(get(unit, "Unit", "ActiveState", &state), get(unit, "Service", "Slice", &slice),
		get(unit, "Service", "MemoryMax", &memoryMax))
	if err != nil || state == "inactive" {
		return Scope{}
	}

	// The unit's own ControlGroup is empty while it waits for its restart.
	if get(slice, "Slice", "ControlGroup", &parent) != nil {
		return Scope{}
	}
	return Scope{unitGroup: path.Join(parent, unit), hasMemoryMax: memoryMax != math.MaxUint64}
}

func readCgroups(root, process string) string {
	text, _ := os.ReadFile(filepath.Join(root, "proc", process, "cgroup")) // the process may have ended
	return string(text)
}

// listGroups returns the directories of all control groups that can limit a resource, in both versions. In each version the
// innermost comes first.
func (s Scope) listGroups(root, controller string) (dirs []string) {
	cgroups := s.cgroups
	if s.pid == 0 {
		cgroups = readCgroups(root, "self") // a unit has the same path in each of these hierarchies
	}

	for line := range strings.Lines(cgroups) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(f) != 3 || f[1] != "" && !slices.Contains(strings.Split(f[1], ","), controller) {
			continue
		}
		for dir := path.Clean("/" + cmp.Or(s.unitGroup, f[2])); ; dir = path.Dir(dir) {
			dirs = append(dirs, filepath.Join(root, cgroupMount, f[1], dir))
			if dir == "/" {
				break
			}
		}
	}
	return dirs
}
