package membership

import (
	"cmp"
	"slices"

	"suffrage/internal/base/lists"
)

// Some swaps do harm that no measurement shows. The controller makes one of those only for a failing voter, and only if no
// harmless swap would do. The owner may always ask for it, and its plan then warns.
//
// A route with such a swap stays in the search. So a harmless route wins if there is one, and otherwise the owner sees
// what the swap would gain, and what is in its way.

// findHarm says what harm a swap among these voters would do, or returns nil.
func (a *assessment) findHarm(voters []string, x Exchange) *Refusal {
	return cmp.Or(a.checkOwnMachine(voters, x), a.in.checkUpgradePlans(x))
}

// isHarmfulNow reports whether harm keeps a swap from being the next one.
func (a *assessment) isHarmfulNow(m routeSwap) bool {
	return a.findHarm(a.voters, m.Exchange) != nil && !a.replacesFailingVoter(m)
}

// weighHarm notes the harm that a route's swaps would do, in their order.
func (a *assessment) weighHarm(r *route) {
	voters := a.voters
	for _, m := range r.swaps {
		switch harm := a.findHarm(voters, m.Exchange); {
		case harm == nil:
		case a.replacesFailingVoter(m):
			r.acceptedHarms++
		case r.harm == nil:
			r.harm = harm
		}
		voters = m.applyTo(voters)
	}
}

// findHarmAtEnd is for a route that has no swaps yet. It returns the harm that some swap would do in any order.
func (a *assessment) findHarmAtEnd(r *route) []Refusal {
	if slices.ContainsFunc(r.outs, a.isFailing) {
		return nil
	}
	for i, in := range r.ins {
		before := append(lists.Without(r.voters, []string{in}), r.outs[i])
		if harm := a.findHarm(before, Exchange{r.outs[i], in}); harm != nil {
			return []Refusal{*harm}
		}
	}
	return nil
}

// withoutAvoidableHarm leaves out a route if another one replaces the same voters with less harm.
func withoutAvoidableHarm(routes []*route) []*route {
	all := slices.Clone(routes)
	return only(routes, func(r *route) bool {
		isMilder := func(o *route) bool { return o.acceptedHarms < r.acceptedHarms && slices.Equal(o.outs, r.outs) }
		return r.acceptedHarms == 0 || !slices.ContainsFunc(all, isMilder)
	})
}
