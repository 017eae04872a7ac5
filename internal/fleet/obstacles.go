package fleet

import (
	"context"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/rtt"
	"suffrage/membership"
)

// Obstacles says what in Kubernetes would undo a change that takes a host's API server. The gatherer calls it.
func (b store) Obstacles(ctx context.Context, h membership.Host, leaving *membership.Member, drains bool) string {
	if b.nodes == nil || b.isStandby() { // a standby has fewer permissions than the controller that would act
		return ""
	}
	ctx, cancel := rtt.WithTimeout(ctx, b.timeout, callTrips)
	defer cancel()
	return b.nodes.Obstacles(ctx, h, leaving, drains)
}

// Obstacles returns a line for each of these voters whose swap would be undone, such as "h1: it has no Node".
func (f *Client) Obstacles(ctx context.Context, in membership.Inputs, hosts []string) (lines []string) {
	if !in.Policy.Distro().Embedded {
		return nil
	}
	book := f.newStore(nil)
	var reads []func() (string, error)
	for _, m := range in.View.Voters() {
		if h, listed := in.View.HostNamed(m.Host); listed && slices.Contains(hosts, h.Name) {
			reads = append(reads, Begin(func() (string, error) {
				if why := book.Obstacles(ctx, h, &m, in.Policy.Drain); why != "" {
					return h.Name + ": " + why, nil
				}
				return "", nil
			}))
		}
	}
	for _, read := range reads {
		if line, _ := read(); line != "" {
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return lines
}

// UnarmedHosts returns a line for each voter and eligible host whose agent takes no orders until the owner acts.
func (l State) UnarmedHosts() (lines []string) {
	for _, r := range membership.Unarmed(l.Inputs) {
		if r.Kind == membership.Owner {
			lines = append(lines, advice.Textf("%s; run %s", r.Detail, r.NextStep()).String())
		}
	}
	return lines
}

// PlanWarnings says why mode active would not carry out the plan that another mode shows. Those modes need no
// orders, so their decision ignores agents that take none.
func (l State) PlanWarnings() (warnings []string) {
	if l.Decision.Plan == nil || l.Decision.MayAct() {
		return nil
	}
	active := l.Inputs
	active.Policy.Mode = membership.Active
	if p := membership.Decide(active).Plan; p != nil && p.String() == l.Decision.Plan.String() {
		return nil
	}
	for _, line := range l.UnarmedHosts() {
		warnings = append(warnings, "mode active would not carry out this plan. "+line)
	}
	return warnings
}
