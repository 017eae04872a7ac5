package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/backupfile"
)

const (
	// firstSealDelay lets etcd and K3s start after a boot.
	firstSealDelay = 5 * time.Minute
	// sealInterval is how long other voters may lack a new token or setting of this host's K3s.
	sealInterval = time.Hour
)

// keepK3sSealed serves the backups of other hosts. For its own, a host seals right before the snapshot.
func keepK3sSealed(ctx context.Context, s settings.Settings, log *slog.Logger) {
	for wait := firstSealDelay; poll.Sleep(ctx, wait); wait = sealInterval {
		sealK3s(ctx, s, log)
	}
}

// sealK3s has root encrypt K3s's token and settings, and waits for that. A failure stops no backup.
func sealK3s(ctx context.Context, s settings.Settings, log *slog.Logger) {
	if !backupfile.MaySeal(s) {
		return
	}
	if err := services.Local().Start(ctx, standby.SealUnit); err != nil && ctx.Err() == nil {
		log.Warn(fmt.Sprintf("backups may lack K3s's present token and settings; to see why: %s",
			advice.Run("journalctl -u %s", standby.SealUnit)), "err", err)
	}
}
