package action

import (
	"context"

	"suffrage/internal/base/procedure"
)

// Steps is what a root command would do. Such a command is an Action: Prepare puts ListSteps into the Preview and
// into the digest, and the commit runs the procedure. On a host without a working fleet it gets no client and no state.
type Steps struct {
	// Host is the one that runs the command.
	Host  string
	Lines []string
}

// ListSteps returns the steps of a procedure that are not done.
func ListSteps(ctx context.Context, host string, p procedure.Procedure) (Steps, error) {
	lines, err := p.List(ctx)
	return Steps{Host: host, Lines: lines}, err
}
