package pressure

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"suffrage/internal/base/durable"
	"suffrage/internal/rules/cause"
)

const cgroupMount = "sys/fs/cgroup"

// memoryGroups is what version 2 of control groups says about memory.
type memoryGroups struct {
	// events has the memory.events of the topmost groups and of etcd's, by directory. Each includes the groups below it.
	events map[string]map[string]float64
	// top covers all processes that we can see. etcd has the groups that etcd is in, the innermost first.
	top, etcd []string
	// limited has those of etcd's groups that have a limit.
	limited map[string]limitedGroup
	// etcdHasMax is true if systemd says so, even while the unit has no group, or if version 1 has a limit for etcd.
	etcdHasMax bool
	// hasVersion1 is true if that version has the limits instead.
	hasVersion1 bool
}

type limitedGroup struct {
	// high and max are in bytes, and 0 without that limit.
	high, max, current float64
	// pressure is in seconds.
	pressure, majorFaults float64
}

func readMemoryGroups(root string, etcd Scope) memoryGroups {
	g := memoryGroups{events: map[string]map[string]float64{}, limited: map[string]limitedGroup{}}
	g.top, g.etcd, g.hasVersion1 = listTopGroups(root), etcd.listGroups(root, ""), hasVersion1(root)
	g.etcdHasMax = etcd.hasMemoryMax || g.hasVersion1 && hasVersion1Limit(root, etcd)

	for _, dir := range g.top {
		g.events[dir] = readPairs(filepath.Join(dir, "memory.events"))
	}
	for _, dir := range g.etcd {
		g.events[dir] = readPairs(filepath.Join(dir, "memory.events"))

		l := limitedGroup{high: readNumber(dir, "memory.high"), max: readNumber(dir, "memory.max")}
		if l.high+l.max > 0 {
			l.current, l.pressure = readNumber(dir, "memory.current"), readGroupPressure(dir)
			l.majorFaults = readPairs(filepath.Join(dir, "memory.stat"))["pgmajfault"]
			g.limited[dir] = l
		}
	}
	return g
}

// listTopGroups returns the root in a container. The real root has no events, so on a host it returns the groups below it.
func listTopGroups(root string) (dirs []string) {
	mount := filepath.Join(root, cgroupMount)
	if durable.Exists(filepath.Join(mount, "memory.events")) {
		return []string{mount}
	}

	entries, _ := os.ReadDir(mount) // a kernel may have no control groups
	for _, e := range entries {
		dir := filepath.Join(mount, e.Name())
		if e.IsDir() && durable.Exists(filepath.Join(dir, "memory.events")) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// describeLimits adds the kills since an older reading, and the limit that has held etcd back.
func (c Counters) describeLimits(load *cause.Load, older Counters, seconds float64) {
	now, then := c.limits, older.limits
	load.OOMKills, load.LimitKills = now.countHostKills(then), now.countLimitKills(then)
	load.MemoryLimit = int64(now.findBindingLimit(then, seconds))

	switch {
	case now.hasVersion1:
		c.describeVersion1Kills(load, older)
	case len(now.top)+len(then.top) == 0: // the host's own count would include pods at their limits, but here nothing can have one
		load.OOMKills = int(max(c.paging.kills-older.paging.kills, 0))
	}
}

// countEvents returns 0 unless both readings have the group.
func (g memoryGroups) countEvents(older memoryGroups, dir, event string) int {
	then, existed := older.events[dir][event]
	if !existed {
		return 0
	}
	return int(max(g.events[dir][event]-then, 0))
}

// countHostKills counts the kills that no limit explains. The event oom counts only shortages at a limit.
func (g memoryGroups) countHostKills(older memoryGroups) (kills int) {
	for _, dir := range g.top {
		if g.countEvents(older, dir, "oom") == 0 {
			kills += g.countEvents(older, dir, "oom_kill")
		}
	}
	return kills
}

// countLimitKills also looks at the groups above etcd's, because a kill can take etcd's own group and its counts away.
func (g memoryGroups) countLimitKills(older memoryGroups) (kills int) {
	hasMax := g.etcdHasMax
	for _, dir := range g.etcd {
		hasMax = hasMax || g.limited[dir].max+older.limited[dir].max > 0
		if hasMax && g.countEvents(older, dir, "oom") > 0 {
			kills = max(kills, g.countEvents(older, dir, "oom_kill"))
		}
	}
	return kills
}

// findBindingLimit returns the limit for which etcd's processes have waited, or 0. To reach a limit is not enough: the page
// cache fills every limit in time.
func (g memoryGroups) findBindingLimit(older memoryGroups, seconds float64) float64 {
	for _, dir := range g.etcd {
		now := g.limited[dir]
		then, wasLimited := older.limited[dir]
		isThrottled := now.high > 0 && now.current > now.high
		isStalled := share(now.pressure-then.pressure, seconds) >= cause.NotableShare
		isThrashing := (now.majorFaults-then.majorFaults)/seconds >= manyMajorFaults
		hasSlowedDown := wasLimited && (isStalled || isThrashing)
		waits := isThrottled || hasSlowedDown

		switch {
		case waits && g.countEvents(older, dir, "high") > 0:
			return now.high
		case waits && g.countEvents(older, dir, "max") > 0:
			return now.max
		}
	}
	return 0
}

// readNumber returns 0 for a missing file, for "max", and for the huge number that means the same in version 1.
func readNumber(dir, name string) float64 {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 60)
	if err != nil {
		return 0
	}
	return float64(n)
}

// readGroupPressure returns the seconds in which some process of a group has waited for memory.
func readGroupPressure(dir string) float64 {
	text, _ := os.ReadFile(filepath.Join(dir, "memory.pressure")) // a kernel may count no pressure
	some, _, _ := strings.Cut(string(text), "\n")
	_, total, _ := strings.Cut(some, "total=")
	microseconds, _ := strconv.ParseUint(total, 10, 64)
	return float64(microseconds) / 1e6
}
