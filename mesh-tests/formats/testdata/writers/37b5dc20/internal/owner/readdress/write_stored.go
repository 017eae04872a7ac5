package readdress

import (
	"net/netip"

	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
)

// MoveProcedure returns the procedure of a host that takes the old address of another one.
func MoveProcedure(s settings.Settings) procedure.Procedure {
	r := &run{Move: &Move{Config: s.Path}, s: s}
	r.stored = stored{Former: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, FormerHolders: []string{"a2"}}
	return r.newProcedure()
}
