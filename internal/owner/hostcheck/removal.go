package hostcheck

import (
	"context"
	"fmt"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
)

// CheckMayJoin refuses a start with which K3s's server would undo its removal. A server with a usable datastore cannot
// join, so it passes without a question.
func CheckMayJoin(ctx context.Context, h standby.Host) error {
	if h.HasUsableDatastore(ctx) {
		return nil
	}
	s, err := settings.Read(h.Config) // a mistake elsewhere in the file must not keep K3s off
	if err != nil {
		return fmt.Errorf("K3s on %s has no usable datastore: %w", h.Entry.Name, err)
	}
	s.Complete()
	return fleet.CheckMayJoin(ctx, s)
}
