package hostcheck

import (
	"context"
	"time"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/machine"
)

// refusalTimeout leaves time to ask the other hosts, and keeps a silent systemd from delaying status for long.
const refusalTimeout = 8 * time.Second

// ExplainRefusedStart says why Suffrage keeps this host's K3s from starting. It returns "" if it does not.
func ExplainRefusedStart(ctx context.Context, path string) string {
	h, err := LoadStandby(path)
	if err != nil {
		return "" // every command reports wrong settings
	}
	ctx, cancel := context.WithTimeout(ctx, refusalTimeout)
	defer cancel()
	return h.ExplainRefusedStart(ctx)
}

// CheckOwnCluster refuses a host whose K3s has joined another cluster than its fleet's.
func CheckOwnCluster(path string) error {
	s, err := settings.Read(path)
	if err != nil {
		return nil // every command reports wrong settings
	}
	s.Complete()
	return machine.NewStandby(s, nil).CheckOwnCluster()
}
