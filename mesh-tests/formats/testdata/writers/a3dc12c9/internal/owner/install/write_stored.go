package install

import (
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
)

// LeaveProcedure returns the procedure of the CA's host, which leaves before two others. Its K3s is in another cluster.
func LeaveProcedure(s settings.Settings) procedure.Procedure {
	state := leaveState{Host: s.Host, Signed: true, HasAuthority: true, Remaining: []string{"h2", "h3"}, InOtherCluster: true}
	return (&uninstaller{leaveState: state, s: s}).newProcedure()
}
