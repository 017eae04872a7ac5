package pressure

import (
	"path/filepath"
	"slices"

	"suffrage/internal/base/durable"
	"suffrage/internal/rules/cause"
)

// Version 1 of control groups counts a kill only in the victim's own group, which ends with a pod. It does not tell why, either. So the
// host's counters have to tell.

// minReclaims is how often the kernel tries to free memory before it kills a process (MAX_RECLAIM_RETRIES). It may give up sooner, but a
// host that runs out of memory has tried many times before.
const minReclaims = 16

// hasVersion1 reports whether that version limits memory on this host.
func hasVersion1(root string) bool {
	return durable.Exists(filepath.Join(root, cgroupMount, "memory/memory.stat"))
}

// hasVersion1Limit reports whether one of etcd's groups has a limit.
func hasVersion1Limit(root string, etcd Scope) bool {
	return slices.ContainsFunc(etcd.listGroups(root, "memory"), func(dir string) bool { return readNumber(dir, "memory.limit_in_bytes") > 0 })
}

// describeVersion1Kills tells the host's kills from those at a limit. Only a shortage of the whole host counts as a reclaim.
func (c Counters) describeVersion1Kills(load *cause.Load, older Counters) {
	kills := int(max(c.paging.kills-older.paging.kills, 0))
	switch {
	case c.paging.reclaims-older.paging.reclaims >= minReclaims:
		load.OOMKills = kills
	case c.limits.etcdHasMax || older.limits.etcdHasMax:
		load.LimitKills = kills
	}
}
