package authority

import (
	"context"
	"errors"
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/membership"
)

// voterRestart is one of a voter's two restarts. With the second its etcd forgets the old CA.
type voterRestart struct {
	host    string
	forgets bool
}

// restartNamedVoters restarts the voters that the CA names, if it waits for nothing else. After two tries for one
// voter the operator has to do that.
func (r *rotator) restartNamedVoters(ctx context.Context) (restarted bool, err error) {
	answer := r.result.Replacement
	for _, host := range answer.Restart {
		if r.restarts[voterRestart{host, answer.Done}] >= 2 {
			r.agentsRestart = false
		}
	}
	if !r.agentsRestart || len(answer.Restart) == 0 || len(answer.Waits) > 0 {
		return false, nil
	}
	for _, host := range answer.Restart {
		r.restarts[voterRestart{host, answer.Done}]++
	}
	r.agentsRestart, err = restartForRotation(ctx, r.f, answer.Restart...)
	return r.agentsRestart, err
}

// restartForRotation restarts voters through their agents. It returns false if the agents cannot do that.
func restartForRotation(ctx context.Context, f *fleet.Client, hosts ...string) (bool, error) {
	err := action.RestartVoters(ctx, f, rotationActor(), hosts...)
	if errors.As(err, new(action.AgentError)) {
		f.Progress.Printf("The agents cannot restart etcd: %v", err)
		return false, nil
	}
	return err == nil, err
}

func rotationActor() action.Actor {
	return action.Actor{By: "authority replace", Reason: "requested by " + action.CurrentUser()}
}

// restartCommands restart one voter by hand. With fewer than three voters, host down would refuse.
func restartCommands(members []membership.Member) string {
	restart := fmt.Sprintf("  %s", advice.Sudo("systemctl restart suffrage-member"))
	if len(membership.View{Members: members}.Voters()) < 3 {
		return restart
	}
	return fmt.Sprintf("  %s &&\n%s &&\n  %s",
		advice.Sudo("suffrage host down HOST --no-drain"), restart, advice.Sudo("suffrage host up HOST"))
}
