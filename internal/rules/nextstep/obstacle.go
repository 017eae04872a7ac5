package nextstep

import (
	"slices"
	"strconv"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// obstacle is why a command would be refused.
type obstacle struct {
	// words take the place of the command.
	words advice.Text
	// onlyCooldown is set if the command only has to wait for the end of the cooldown.
	onlyCooldown bool
}

// newObstacle returns the obstacle to a change, such as "the swap".
func newObstacle(change, reason string) *obstacle {
	return &obstacle{words: advice.Textf("%s is not possible now, because %s", change, reason)}
}

// theOwner makes the requests that are tried.
const theOwner = "the owner"

// findObstacle asks the guards that a command would meet. It returns nil if they allow it, or if it has none.
func findObstacle(in membership.Inputs, c advice.Command) *obstacle {
	switch {
	case isRequest(c):
		return findRequestObstacle(in, c.Args[1], c.Args[2:])

	case c.Is("suffrage", "lead") && len(c.Args) == 3:
		_, refusals := membership.LeadTo(in, c.Args[2], theOwner)
		return obstacleOf("the leader move", refusals)

	case c.Is("suffrage", "host", "reboot") && len(c.Args) == 4:
		return obstacleOf("a safe reboot", membership.CanGoDown(in, c.Args[3], theOwner))

	case c.Is("suffrage", "operations", "undo") && in.Open != nil:
		if why := membership.WhyNotUndo(in); why != nil {
			return &obstacle{words: advice.Textf("the operation cannot be undone now: %s", Fit(in, why))}
		}

	case c.Is("suffrage", "db", "defrag"):
		r := rollout.Rollout{Work: rollout.Defragment, NoDrain: true, AllowPause: slices.Contains(c.Args, "--allow-pause")}
		return obstacleOf("the defragmentation", rollout.New(in, r).CanDefragment(in))

	case c.Is("suffrage", "rollout", "restart"):
		return findRestartObstacle(in)
	}
	return nil
}

// findRequestObstacle is findObstacle for a request to the controller.
func findRequestObstacle(in membership.Inputs, verb string, args []string) *obstacle {
	q := membership.Request{By: theOwner, At: in.Now, Permitted: true}
	change, counts := "the "+verb, func(membership.Refusal) bool { return true }

	switch verb {
	case "swap":
		q.Out, q.In = args[0], args[1]

	case "regrade":
		q.Regrade, q.To = args[0], fitness.Grade(args[1])
		counts = func(r membership.Refusal) bool { return !slices.Contains(liftedBeforeRegrade, r.Code) }

	case "remove-dead": // the advice is for a voter that is gone, or that the owner has stopped
		change, q.Dead = "the removal", args[0]
		in.View.Members = slices.Clone(in.View.Members)
		for i, m := range in.View.Members {
			if in.HostToRemove(m) == q.Dead {
				q.Member, in.View.Members[i].Responding = m.ID, false
			}
		}

	case "target": // it replaces an earlier number, and waits for all that does not reject it
		q.Target, _ = strconv.Atoi(args[0]) // a target of 0 is rejected
		change, counts = "a target of "+args[0], func(r membership.Refusal) bool { return r.Kind == membership.Reject }
		in.Policy.Target, in.Open, in.Request = q.Target, nil, nil
	}

	switch {
	case in.Open != nil:
		return newObstacle(change, "the operation "+in.Open.Title()+" is open")
	case in.Request != nil && !q.Displaces(*in.Request):
		return newObstacle(change, "the request for "+in.Request.Title()+" comes first")
	}

	in.Request = &q
	refusals := membership.Decide(in).Refusals
	return obstacleOf(change, slices.DeleteFunc(refusals, func(r membership.Refusal) bool { return !counts(r) }))
}

// liftedBeforeRegrade are the refusals whose own steps the advice for a regrade names first.
var liftedBeforeRegrade = []membership.Code{membership.StartWouldFail, membership.OnlyController, membership.BelowMinimum}

// findRestartObstacle says why a rollout could not restart the voters.
func findRestartObstacle(in membership.Inputs) *obstacle {
	const change = "a restart host by host"
	if !in.Policy.Distro().MovesVotes { // then it restarts only agents
		return nil
	}

	for _, m := range in.View.Voters() {
		if h, listed := in.View.HostNamed(m.Host); listed && rollout.RestartEtcd.ExplainUnable(h) != nil {
			return newObstacle(change, "agent.unit is not set in the settings of "+h.Name)
		}

		lasting := slices.DeleteFunc(membership.CanGoDown(in, m.Host, theOwner), func(r membership.Refusal) bool {
			return r.Code != membership.NoTolerance && r.Code != membership.StartWouldFail // a rollout waits for the others
		})
		if len(lasting) > 0 {
			return obstacleOf(change, lasting)
		}
	}
	return nil
}

// obstacleOf returns the first of some refusals that is not the cooldown, or nil if there are none.
func obstacleOf(change string, refusals []membership.Refusal) *obstacle {
	if len(refusals) == 0 {
		return nil
	}

	i := slices.IndexFunc(refusals, func(r membership.Refusal) bool { return r.Code != membership.CooldownRunning })
	found := newObstacle(change, refusals[max(i, 0)].Summary)
	found.onlyCooldown = i < 0
	return found
}
