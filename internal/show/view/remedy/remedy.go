// Package remedy has the next steps for a database that fills up.
package remedy

import (
	"cmp"
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet/settings"
)

// Defragment says how to shrink a database that has free pages.
func Defragment(cfg settings.Settings) string {
	next := fmt.Sprintf("give the free part back: %s", advice.Run("suffrage db defrag"))
	if cfg.Path == "" {
		return next + " (it needs a settings file: docs/6-other/your-etcd.md)"
	}
	return next
}

// RaiseQuota continues the words "raise the quota". While the database is full, no shared setting can be
// written and no rollout can run.
func RaiseQuota(cfg settings.Settings, size, quota int64, full bool) string {
	const step = 32 << 20
	next := (2*cmp.Or(max(quota, 0), size) + step - 1) / step * step
	for next < size+size/4 {
		next *= 2
	}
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
			pace = fmt.Sprintf("after the other. Wait each time until it answers again (%s). K3s may keep restarting until all have the new quota",
				advice.Run("suffrage db status --top 0"))
		}
		return fmt.Sprintf("on one server %s:\n    %s\n    echo 'etcd-arg+: [quota-backend-bytes=%d]' |\n      %s\n    %s", pace,
			advice.Sudo("mkdir -p %s", cfg.K3s.ConfigDir), next, advice.Sudo("tee %s/quota.yaml", cfg.K3s.ConfigDir),
			advice.Sudo("systemctl restart --no-block %s", d.ServerUnit))
	}
	return fmt.Sprintf("of one member %s. Restart its etcd with:\n    --quota-backend-bytes=%d", pace, next)
}
