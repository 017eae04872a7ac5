package membership

import (
	"slices"
	"strings"

	"suffrage/internal/base/advice"
)

// AnyValue marks a setting in fitness.Facts.K3sSettings whose value is not compared.
const AnyValue = "set"

// DifferingSettings returns the sorted cluster-wide keys of K3s in which a host differs from the
// servers. The host needs each key that any server sets, with the value of one of them. It may add
// only keys whose values are not compared.
func DifferingSettings(own map[string]string, servers []map[string]string) (keys []string) {
	values := map[string][]string{}
	for key, value := range own {
		if value != AnyValue {
			values[key] = nil
		}
	}
	for _, server := range servers {
		for key, value := range server {
			values[key] = append(values[key], value)
		}
	}
	for key, allowed := range values {
		if !slices.Contains(allowed, own[key]) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// needSettings requires the servers' cluster-wide K3s settings. Without their disable list, for
// example, a new server installs Traefik for the whole cluster. If an agent cannot carry
// settings, the host must have them already.
func needSettings(a *assessment, h *Host, place vacancy) *Refusal {
	if s := h.server(); h.Facts.K3sCarry != nil && s != nil && s.Role == "voter" && s.Running {
		return nil // it got them with the order to start
	}
	if plan, carries := a.in.View.PlanCarry(h.Name, place.out); carries {
		r := plan.Refusal(h.Name)
		if r != nil {
			r.SetNext(advice.Textf("%s%s", r.NextStep(), thenCheckAdvice(h.Name)))
		}
		return r
	}
	var servers []map[string]string
	for _, v := range a.voters {
		if s := a.hosts[v].Facts.K3sSettings; s != nil && v != h.Name {
			servers = append(servers, s)
		}
	}
	own := h.Facts.K3sSettings
	switch {
	case own == nil && servers == nil: // no K3s, or only older agents
		return nil
	case own == nil:
		return new(hold(NotQualified, "", "its agent does not report its K3s settings", agentLog.On(h.Name)))
	case servers == nil:
		return new(hold(NotQualified, "", "no voter's agent reports its K3s settings", agentLog.On("a voter")))
	}
	keys := DifferingSettings(own, servers)
	if len(keys) == 0 {
		return nil
	}
	return new(owner(NotQualified, "", "its K3s settings differ from the servers' in: "+strings.Join(keys, ", "),
		advice.Textf("set these keys in K3s's config.yaml on %s as on the servers (docs/7-background/k3s.md#cluster-wide-settings)%s", h.Name, thenCheckAdvice(h.Name))))
}
