package diagnosis

import (
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/nextstep"
	"suffrage/membership"
)

// Finish turns a next step of package membership into the one that the owner reads. Views, notifications, Events and the log all
// call it, so they advise the same. It may decide several times, so call it only for a text that is shown.
//
// silent names the voters that do not answer, if next is the step for them. Without those, a second call changes nothing.
func Finish(in membership.Inputs, next advice.Text, silent ...string) advice.Text {
	// The remedies come before the gate, so that it moves each drastic step behind them.
	if len(silent) > 0 {
		next = putRemediesFirst(in, next, silent)
	}

	// The gate knows a step by its command, which Fit may replace with the reason against it.
	next = gate(in, next)

	// Fit asks the guards of remove-dead. host replace meets them too, but Fit does not know that command.
	next = nextstep.Fit(in, next)

	return preferReplace(in, next)
}

// FinishDecision returns a copy of a decision in which all advice is finished. The decision may be one for another mode, as in a
// preview. Do not record the copy, or finish it again.
func FinishDecision(in membership.Inputs, d membership.Decision) membership.Decision {
	d.Refusals = FinishRefusals(in, d.Refusals)
	if d.Leadership != nil {
		d.Leadership = new(*d.Leadership)
		d.Leadership.Refusals = FinishRefusals(in, d.Leadership.Refusals)
	}

	if d.Plan != nil {
		d.Plan = new(*d.Plan)
		d.Plan.Caveats = finishCautions(in, d.Plan.Caveats)
	}

	d.K3sProblems = slices.Clone(d.K3sProblems)
	for i, p := range d.K3sProblems {
		next := Finish(in, p.NextStep())
		d.K3sProblems[i].Next, d.K3sProblems[i].Advice = next.Plain(), next.OmitIfWords()
	}

	d.SetCautions(finishCautions(in, d.Cautions))
	return d
}

// FinishRefusals returns a copy of refusals whose next steps are finished.
func FinishRefusals(in membership.Inputs, refusals []membership.Refusal) []membership.Refusal {
	refusals = slices.Clone(refusals)
	for i, r := range refusals {
		refusals[i].SetNext(FinishRefusal(in, r))
	}
	return refusals
}

// FinishRefusal returns the finished next step of a refusal.
func FinishRefusal(in membership.Inputs, r membership.Refusal) advice.Text {
	if m := findMember(in.View, r.Subject); r.Code == membership.VoterDown && m.ID != "" && !m.Responding {
		return Finish(in, r.NextStep(), r.Subject)
	}
	return Finish(in, r.NextStep())
}

func finishCautions(in membership.Inputs, cautions []membership.Caution) []membership.Caution {
	cautions = slices.Clone(cautions)
	for i, c := range cautions {
		cautions[i].Next, cautions[i].Text = Finish(in, c.Next), Finish(in, c.Text)
	}
	return cautions
}

// preferReplace advises host replace for a dead voter whose agent is silent too. remove-dead would leave that host's
// key on the host list, and the fleet one voter short.
func preferReplace(in membership.Inputs, next advice.Text) advice.Text {
	if !in.HasSignedList {
		return next
	}
	return next.MapCommands(func(c advice.Command) advice.Command {
		for _, h := range in.View.Hosts {
			if c.Is("suffrage", "remove-dead", h.Name) && !h.Reachable {
				return advice.Sudo("suffrage host replace %s", h.Name)
			}
		}
		return c
	})
}
