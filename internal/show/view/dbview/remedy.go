package dbview

import (
	"cmp"
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
)

// adviseDefrag says how to shrink a database that has free pages.
func adviseDefrag(cfg settings.Settings) string {
	next := fmt.Sprintf("give the free part back: %s", advice.Run("suffrage db defrag"))
	if cfg.Path == "" {
		return next + " (it needs a settings file: docs/6-other/your-etcd.md)"
	}
	return next
}

// databaseSizes sums up the databases of several members.
type databaseSizes struct{ largest, lowestQuota, highestQuota int64 }

// add counts one database. A quota of 0 is unknown, and a negative one is no limit.
func (s *databaseSizes) add(size, quota int64) {
	s.largest = max(s.largest, size)
	if quota > 0 {
		s.lowestQuota, s.highestQuota = min(cmp.Or(s.lowestQuota, quota), quota), max(s.highestQuota, quota)
	}
}

// nextQuota gives every member room, and lowers no member's quota. It stays the same while the owner sets it on
// one member after the other. A member without a limit gets this one too.
func (s databaseSizes) nextQuota() int64 {
	const step = 32 << 20
	next := max(step, (2*cmp.Or(s.lowestQuota, s.largest)+step-1)/step*step)
	for next < s.largest+s.largest/4 {
		next *= 2
	}
	return max(next, s.highestQuota)
}

// adviseRaise continues the words "raise the quota". While the database is full, no shared setting can be
// written and no rollout can run.
func adviseRaise(cfg settings.Settings, sizes databaseSizes, full bool) string {
	next := sizes.nextQuota()
	pace := fmt.Sprintf("after the other. Wait each time until all answer again (%s)", advice.Run("suffrage db status --top 0"))
	switch d := cfg.Distro(); {
	case d.OwnMember && full:
		return fmt.Sprintf("on one voter %s:\n    %s\n    %s", pace,
			advice.Sudo("suffrage config set --local %s %s", settings.KeyQuota, config.Size(next)), advice.Sudo("systemctl restart %s", d.ServerUnit))
	case d.OwnMember:
		return fmt.Sprintf("for the fleet:\n    %s\n    %s",
			advice.Run("suffrage config set %s %s", settings.KeyQuota, config.Size(next)), advice.Run("suffrage rollout restart"))
	case d.Embedded:
		if full { // K3s exits again until every full server has the new quota
			pace = fmt.Sprintf("after the other. Begin with those that do not answer, and start any that is off. Otherwise a restart can cost the quorum. "+
				"Wait each time until that server answers again (%s). K3s may keep restarting until all have the new quota",
				advice.Run("suffrage db status --top 0"))
		}
		return fmt.Sprintf("on one server %s:\n    %s\n    echo 'etcd-arg+: [quota-backend-bytes=%d]' |\n      %s\n    %s\n"+
			"  If K3s's command line sets a quota, change it there: it overrides this file.", pace,
			advice.Sudo("mkdir -p %s", cfg.K3s.ConfigDir), next, advice.Sudo("tee %s/%s", cfg.K3s.ConfigDir, k3sconfig.QuotaDropIn),
			advice.Sudo("systemctl restart --no-block %s", d.ServerUnit).There())
	}
	return fmt.Sprintf("of one member %s. Restart its etcd with:\n    --quota-backend-bytes=%d", pace, next)
}
