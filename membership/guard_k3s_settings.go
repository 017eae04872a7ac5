package membership

import (
	"cmp"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/k3scarry"
)

// needSettings requires the servers' cluster-wide K3s settings. Without their disable list, for
// example, a new server installs Traefik for the whole cluster. If an agent cannot carry
// settings, the host must have them already.
func needSettings(a *assessment, h *Host, place vacancy) *Refusal {
	if s := h.server(); h.Facts.K3sCarry != nil && s != nil && s.Role == "voter" && s.Running {
		return nil // it got them with the order to start
	}
	if plan, carries := a.in.View.PlanCarry(h.Name, place.out); carries {
		if o := plan.Obstacle(h.Name); o != nil {
			return new(owner(NotQualified, "", o.Problem, advice.Textf("%s%s", o.Remedy, thenCheckAdvice(h.Name))))
		}
		return nil
	}
	var servers []map[string]string
	for _, v := range a.voters {
		if s := a.hosts[v].Facts.K3sSettings; s != nil && v != h.Name {
			servers = append(servers, s)
		}
	}
	own := h.Facts.K3sSettings
	switch {
	case own == nil && servers == nil: // no K3s, or recorded inputs without these facts
		return nil
	case own == nil:
		return new(hold(NotQualified, "", "Suffrage's agent there does not report its K3s settings", agentLog.On(h.Name)))
	case servers == nil:
		return new(hold(NotQualified, "", "no voter reports its K3s settings", agentLog.On("a voter")))
	}
	keys := k3scarry.DifferingSettings(own, servers)
	if len(keys) == 0 {
		return nil
	}
	return new(owner(NotQualified, "", "its K3s settings differ from the servers' in: "+strings.Join(keys, ", "),
		advice.Textf("set these keys in K3s's config.yaml on %s as on the servers (docs/7-background/k3s.md#cluster-wide-settings)%s",
			h.Name, thenCheckAdvice(h.Name))))
}

// PlanCarry plans how the host in gets the settings of the voters whose agents answer. It asks the
// outgoing voter last. ok is false unless all these agents can carry settings.
func (v View) PlanCarry(in, out string) (p k3scarry.Plan, ok bool) {
	var servers []k3scarry.Source
	for _, m := range v.Members {
		h := v.host(m.Host)
		if m.Learner || h == nil || !h.Reachable || h.Name == in {
			continue
		}
		if h.Facts.K3sCarry == nil {
			return p, false
		}
		servers = append(servers, k3scarry.Source{Host: h.Name, Settings: h.Facts.K3sCarry, MayLack: h.Grade() == fitness.EtcdOnly})
	}
	h := v.host(in)
	if h == nil || h.Facts.K3sCarry == nil || len(servers) == 0 {
		return p, false
	}
	slices.SortFunc(servers, func(a, b k3scarry.Source) int {
		return cmp.Or(trueFirst(a.Host != out, b.Host != out), trueFirst(!a.MayLack, !b.MayLack), cmp.Compare(a.Host, b.Host))
	})
	return k3scarry.NewPlan(h.Facts.K3sCarry, servers), true
}
