package install

import (
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
)

// LeaveProcedure returns the procedure of a host whose K3s server has to stay off.
func LeaveProcedure(s settings.Settings) procedure.Procedure {
	return (&uninstaller{leaveState: leaveState{Host: s.Host, Signed: true, HoldsK3s: true}, s: s}).newProcedure()
}
