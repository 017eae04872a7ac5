// Package nextstep makes the commands of an advice work as printed.
//
// Package membership advises on one trouble at a time. Whether its command works also depends on the mode, a pause and
// the other troubles. So Fit asks the guards that the command would meet. It changes only the advice, and no guard.
// Only diagnosis.Finish calls it.
package nextstep

import (
	"slices"
	"strconv"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// AnyMode is the flag with which a request is carried out although the mode is not active.
const AnyMode = "any-mode"

// Fit returns an advice whose commands work in this state, one after the other. A second call changes nothing.
//
//   - It makes the choices that a command leaves open, such as the standby of a swap.
//   - It adds --any-mode where the mode would hold a change.
//   - It puts a short step before a command that needs it, such as the end of a pause.
//   - If a command would still be refused, it gives the reason in its place. It leaves out an optional swap instead.
func Fit(in membership.Inputs, next advice.Text) advice.Text {
	if !next.Has("suffrage") {
		return next
	}
	if q := in.Request; q != nil && q.Change() != membership.Resize { // it starts or ends before the owner can type
		in.Request = nil
	}

	// An optional clause is another way, so it does not build on the steps around it.
	next = next.MapOptional(func(clause advice.Text) advice.Text { return fitSteps(in, choose(in, clause), true) })
	return fitSteps(in, next, false)
}

// fitSteps fits either the optional commands of a text, or the others. Each meets the state that the earlier ones leave.
func fitSteps(in membership.Inputs, steps advice.Text, optional bool) (fitted advice.Text) {
	for _, part := range steps {
		if part.Command == nil || part.Optional != optional {
			fitted = append(fitted, part)
			continue
		}

		for _, step := range fitCommand(&in, *part.Command, fitted) {
			step.Optional, step.Risk = optional, part.Risk
			fitted = append(fitted, step)
		}
	}
	return fitted
}

// fitCommand returns the steps that take the place of a command, and changes the state as they would. before is the
// advice up to the command.
func fitCommand(in *membership.Inputs, c advice.Command, before advice.Text) advice.Text {
	first, obstacle := prepare(in, c)
	if obstacle != nil {
		return obstacle.words
	}
	if n := len(before) - len(first); n >= 0 && before[n:].Plain() == first.Plain() { // an earlier call has added them
		first = nil
	}

	c = Permit(*in, c)
	apply(in, c)
	return advice.Textf("%s%s", first, c)
}

// Permit adds --any-mode to a command that the mode would hold.
func Permit(in membership.Inputs, c advice.Command) advice.Command {
	isHeld := isRequest(c) && in.Policy.Mode != membership.Active || c.Is("suffrage", "operations", "stop") && !in.MayAct()
	if !isHeld || slices.Contains(c.Args, "--"+AnyMode) {
		return c
	}
	return c.With("--" + AnyMode)
}

// isRequest reports whether the controller carries out the command only in mode active, and not during a pause.
func isRequest(c advice.Command) bool {
	return c.Is("suffrage") && len(c.Args) > 2 && slices.Contains([]string{"swap", "regrade", "remove-dead", "target"}, c.Args[1])
}

// prepare returns the short steps that a command needs first, or else what prevents it. It changes the state only if
// nothing does.
func prepare(in *membership.Inputs, c advice.Command) (steps advice.Text, _ *obstacle) {
	later := *in
	first := func(step advice.Text) { steps = advice.Textf("%s%s, then: ", steps, step) }

	if paused := later.Policy.Paused; paused != nil && paused.Value && (isRequest(c) || c.Is("suffrage", "lead")) {
		first(advice.From(advice.Run("suffrage resume")))
		later.Policy.Paused = nil
	}

	for _, h := range later.View.Hosts {
		if h.Facts.System.NoReboot && c.Is("suffrage", "host", "reboot", h.Name) {
			first(advice.From(rollout.AllowRebootsCommand.On(h.Name)))
		}
	}

	found := findObstacle(later, c)
	if found != nil && found.onlyCooldown {
		cooldown := later.Policy.Cooldown()
		first(advice.Textf("wait up to %s", text.EstimateInWords(cooldown)))
		later.Now = later.Now.Add(cooldown)
		later.View.At = later.View.At.Add(cooldown)
		found = nil
	}

	if found == nil {
		*in = later
	}
	return steps, found
}

// apply changes the state as a command would. It knows the commands that an advice puts before another one.
func apply(in *membership.Inputs, c advice.Command) {
	switch {
	case c.Is("suffrage", "resume"):
		in.Policy.Paused = nil

	case c.Is("suffrage", "operations", "stop") && in.Open != nil:
		in.Operations = append(slices.Clip(in.Operations), membership.End(*in, *in.Open, membership.Stopped))
		in.Open, in.View.Removals = nil, nil

	case c.Is("suffrage", "host", "unpin"):
		in.View.Hosts = slices.Clone(in.View.Hosts)
		for i, h := range in.View.Hosts {
			if slices.Contains(c.Args[3:], h.Name) {
				in.View.Hosts[i].Mark.Pinned = nil
			}
		}

	case c.Is("suffrage", "target", strconv.Itoa(len(in.View.Voters()))):
		in.Policy.Target, in.Request = len(in.View.Voters()), nil
	}
}

// choose makes the choice that an optional clause leaves to the reader. It drops a swap that would be refused.
func choose(in membership.Inputs, clause advice.Text) advice.Text {
	for _, c := range clause.Commands() {
		switch {
		case c.Is("suffrage", "swap"):
			return chooseSwap(in, clause, c)
		case c.Is("suffrage", "target", "N"): // it follows an even target
			return advice.From(advice.Run("suffrage target %d", min(max(3, in.Policy.Target-1), membership.MaxTarget)))
		}
		apply(&in, c)
	}
	return clause
}

// maxStandbysTried limits the work in a large fleet, because each try is a whole decision.
const maxStandbysTried = 4

// chooseSwap fills in the hosts of a swap that the controller would accept. If there is none, it drops the clause.
func chooseSwap(in membership.Inputs, clause advice.Text, swap advice.Command) advice.Text {
	leaving, joining := swap.Args[2:3], swap.Args[3:4]
	if leaving[0] == "OUT" || joining[0] == "IN" || joining[0] == "STANDBY" {
		unfitVoters, standbys := findSwapHosts(in)
		if joining = standbys[:min(len(standbys), maxStandbysTried)]; leaving[0] == "OUT" {
			leaving = unfitVoters
		}
	}

	for _, out := range leaving {
		for _, standby := range joining {
			chosen, later := advice.Run("suffrage swap %s %s", out, standby).As(swap.User), in
			if _, obstacle := prepare(&later, chosen); obstacle != nil {
				continue
			}
			return clause.MapCommands(func(c advice.Command) advice.Command {
				if c.Is("suffrage", "swap") {
					return chosen
				}
				return c
			})
		}
	}
	return nil
}

// findSwapHosts returns the unfit voters, and the eligible standbys. The fit standbys come first.
func findSwapHosts(in membership.Inputs) (unfitVoters, standbys []string) {
	var others []string
	for _, v := range membership.Decide(in).Verdicts {
		h, _ := in.View.HostNamed(v.Host)
		switch role := in.View.Role(v.Host); {
		case (role == "voter" || role == "leader") && v.Status == fitness.Unfit:
			unfitVoters = append(unfitVoters, v.Host)
		case role != "standby" || !h.Mark.IsEligible():
		case v.Status == fitness.Fit:
			standbys = append(standbys, v.Host)
		default:
			others = append(others, v.Host)
		}
	}
	return unfitVoters, append(standbys, others...)
}
