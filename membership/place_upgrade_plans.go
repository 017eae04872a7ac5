package membership

import (
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

const upgradePlansPage = "docs/3-activate/neighbours.md#upgrade-plans"

// Check says which Plans would drain one of these hosts after a change of its role, and what the owner can do. It also says so
// if nobody knows. It returns nil if no drain would follow. The receiver may be nil.
func (u *UpgradePlans) Check(hosts ...string) *Refusal {
	switch {
	case u == nil:
		return nil
	case u.Forbidden:
		return new(owner(UpgradePlan, "", "Suffrage lacks the permission to read whether a Plan of system-upgrade-controller drains",
			advice.Textf("to renew its permissions, %s", advice.Sudo("suffrage init").On("a server"))))
	case u.Error != "":
		return new(hold(UpgradePlan, "", "Suffrage cannot read whether a Plan of system-upgrade-controller drains: "+u.Error,
			advice.Textf("wait, or try it yourself: %s", listPlans)))
	}

	drains := only(u.Drains, func(d UpgradeDrain) bool { return slices.Contains(hosts, d.Host) })
	if len(drains) == 0 {
		return nil
	}
	join := func(of func(UpgradeDrain) string) string {
		return text.JoinNames(slices.Compact(slices.Sorted(slices.Values(each(drains, of)))))
	}
	plans, drained := join(func(d UpgradeDrain) string { return d.Plan }), join(func(d UpgradeDrain) string { return d.Host })
	return new(owner(UpgradePlan, "",
		"system-upgrade-controller would drain "+drained+" after a change of roles, because of the drain in its Plan "+plans,
		advice.Textf("remove that drain, which can delete emptyDir data (%s); to see the Plans: %s", upgradePlansPage, listPlans)))
}

var listPlans = advice.Run("kubectl get plans.upgrade.cattle.io -A")

// checkUpgradePlans refuses a swap that a drain of system-upgrade-controller would follow.
func (in Inputs) checkUpgradePlans(x Exchange) *Refusal {
	r := in.View.UpgradePlans.Check(x.Out, x.In)
	if r != nil {
		r.SetNext(advice.Textf("%s%s", r.NextStep(), swapOffer("anyway", x.Out, x.In)))
	}
	return r
}
