package diagnosis

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/cause"
)

func isAboutStalls(r fitness.Reason) bool { return r.Signal == fitness.Stall }

// withMarginalStalls adds the stalls of a verdict that are within the limit. Those slow writes down too, and no other signal shows them.
func (e *explainer) withMarginalStalls(worst []fitness.Reason, v fitness.Verdict) []fitness.Reason {
	i := slices.IndexFunc(v.Reasons, func(r fitness.Reason) bool { return isAboutStalls(r) && r.Band == fitness.Between })
	if i < 0 {
		return worst
	}

	stalls := v.Reasons[i]
	for _, r := range e.Inputs.Readings {
		if r.Host == v.Host && r.Signal == fitness.Stall {
			stalls.Limit = r.Limit.Voter // the reason has that of a candidate
		}
	}
	return append(worst, stalls)
}

// tellPriority says how starved voters can get the CPU that their hosts have. A guest can also be starved from outside.
func (e *explainer) tellPriority(item *Item, t trouble) {
	if !slices.ContainsFunc(t.worst, isAboutStalls) || slices.ContainsFunc(item.Hosts, e.losesVote) {
		return
	}

	var inUnits, guests subject
	for _, name := range item.Hosts {
		h, _ := e.Inputs.View.HostNamed(name)
		if e.Inputs.Policy.Distro().Embedded && !runsInDocker(h) {
			inUnits = append(inUnits, name)
		}
		if h.Facts.System.Guest != "" {
			guests = append(guests, name)
		}
	}

	isAdvised := slices.ContainsFunc(item.Steps, func(step advice.Text) bool { return step.Has("systemctl", "set-property") })
	if len(inUnits) > 0 && !isAdvised {
		item.AddSteps(cause.AdvisePriority(inUnits...))
	}
	if len(guests) > 0 {
		them := guests.choose("that guest", "those guests")
		item.addStep(advice.Textf("if the machine that runs %s is busy, give %s priority there", guests, them))
	}
}
