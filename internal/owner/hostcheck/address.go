package hostcheck

import (
	"context"
	"fmt"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/machine"
)

// CheckListedAddress warns of a K3s agent that the host list has at another of its addresses than K3s uses. That may be a
// floating one. It returns nothing otherwise.
func CheckListedAddress(ctx context.Context, h standby.Host) []standby.Check {
	listed := h.Entry.Address
	others := machine.AddressesBeside(listed)
	if h.K3s == nil || len(others) == 0 || machine.Exists(h.Datastore, "member") {
		return nil
	}
	s, err := settings.Read(h.Config)
	if err != nil {
		return nil // Check reports it
	}
	s.Complete()
	own := machine.K3sAddress(ctx, s)
	if !slices.Contains(others, own.Address) {
		return nil
	}
	return []standby.Check{{Name: "address", State: standby.Warning,
		Found: fmt.Sprintf("the host list has %s, but K3s uses %s (%s)", listed, own.Address, own.Why),
		Help:  fmt.Sprintf("if %s can move to another host, run: %s", listed, advice.Sudo("suffrage cluster readdress --address %s", own.Address)),
	}}
}
