package hostcheck

import (
	"context"
	"net/netip"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/nextstart"
)

// NewLeaving returns a host for the commands that take Suffrage away. It asks the other hosts once, so that a command
// acts on the answers that its preview has shown. more are hosts to ask beside those of the fleet.
func NewLeaving(h standby.Host, s settings.Settings, more ...netip.Addr) leaving.Host {
	return leaving.Host{Host: h, Fleet: &askedFleet{s: s, more: more}}
}

// askedFleet is a leaving.Fleet for one goroutine.
type askedFleet struct {
	s    settings.Settings
	more []netip.Addr

	said          *nextstart.Fleet
	isInOperation *bool
}

func (f *askedFleet) AskAboutDatastore(ctx context.Context) nextstart.Fleet {
	if f.said == nil {
		f.said = new(fleet.AskAboutDatastore(ctx, f.s, f.more...))
	}
	return *f.said
}

func (f *askedFleet) IsInOperation(ctx context.Context) bool {
	if f.isInOperation == nil {
		f.isInOperation = new(fleet.IsInOperation(ctx, f.s))
	}
	return *f.isInOperation
}
