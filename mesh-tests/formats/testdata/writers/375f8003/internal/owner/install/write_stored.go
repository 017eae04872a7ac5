package install

import (
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
)

// LeaveProcedure returns the procedure of the CA's host, which has left the host list.
func LeaveProcedure(s settings.Settings) procedure.Procedure {
	l := &uninstaller{leaveState: leaveState{Host: s.Host, Signed: true, HasAuthority: true, Unlisted: true}}
	l.s = s
	return l.newProcedure()
}
