package recovery

import (
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/unfinished"
)

// RestoreProcedure returns the procedure of a restore with this plan.
func RestoreProcedure(s settings.Settings, state unfinished.Restore) procedure.Procedure {
	r := &restorer{state: state}
	r.s, r.From, r.Config = s, state.From, s.Path
	return r.newProcedure()
}
