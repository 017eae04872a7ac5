package membership

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"suffrage/fitness"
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
		return new(hold(NotQualified, "", "Suffrage's agent there does not report its K3s settings", agentLog.On(h.Name)))
	case servers == nil:
		return new(hold(NotQualified, "", "no voter reports its K3s settings", agentLog.On("a voter")))
	}
	keys := DifferingSettings(own, servers)
	if len(keys) == 0 {
		return nil
	}
	return new(owner(NotQualified, "", "its K3s settings differ from the servers' in: "+strings.Join(keys, ", "),
		advice.Textf("set these keys in K3s's config.yaml on %s as on the servers (docs/7-background/k3s.md#cluster-wide-settings)%s",
			h.Name, thenCheckAdvice(h.Name))))
}

// Keys and digests of fitness.K3sCarry that have rules of their own.
const (
	// NotCarried is the digest of a key that cannot travel, such as a host's certificate.
	NotCarried = "not-carried"
	// TokenKey is the servers' token. Each server may spell it in another way.
	TokenKey = "token"
	// SANPrefix and ManifestPrefix begin keys that add up over all servers.
	SANPrefix, ManifestPrefix = "tls-san=", "manifests/"
)

// CarrySource is a K3s server whose settings a new server gets.
type CarrySource struct {
	Host     string
	Settings *fitness.K3sCarry
	// MayLack says that a missing key is no disagreement. An etcd-only server needs few of them.
	MayLack bool
}

// CarryPlan says how a host becomes the same K3s server as the others. All keys are sorted.
type CarryPlan struct {
	// Carry are the keys that Suffrage sets on the host, or resets if no server has them.
	Carry []string
	// From are the servers to ask. Together they have every key.
	From []string
	// Disputed are the keys on which the servers disagree, each with the two hosts.
	Disputed []string
	// Manual are the keys that cannot travel, and that the host lacks.
	Manual []string
	// Blocked are the keys that the host sets otherwise, where Suffrage cannot override them.
	Blocked []string
	// Lacking are the keys that a server sets for itself only, and the host does not. They refuse nothing.
	Lacking []string
}

// PlanCarry compares a host's settings with the servers'. It prefers earlier servers as sources.
func PlanCarry(own *fitness.K3sCarry, servers []CarrySource) (p CarryPlan) {
	wanted := map[string]string{}
	for i, s := range servers {
		needed := i == 0
		for key, digest := range s.Settings.Digests {
			if wanted[key] == "" || wanted[key] == NotCarried && digest != NotCarried {
				wanted[key], needed = digest, true
			}
		}
		if needed {
			p.From = append(p.From, s.Host)
		}
	}
	// If all servers may lack keys, the host keeps those that only it has.
	resets := slices.ContainsFunc(servers, func(s CarrySource) bool { return !s.MayLack })
	keys := slices.AppendSeq(slices.Collect(maps.Keys(wanted)), maps.Keys(own.Digests))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		want, have := wanted[key], own.Digests[key]
		flag, _, _ := strings.Cut(key, "=")
		fixed := slices.Contains(own.Fixed, key) || slices.Contains(own.Fixed, flag)
		switch hosts := findDisagreement(key, servers); {
		case key == invalidKey:
		case hosts != "":
			p.Disputed = append(p.Disputed, key+" ("+hosts+")")
		case want == NotCarried && have == "":
			p.Manual = append(p.Manual, key)
		case want == NotCarried, want == have && want != AnyValue:
		case want == "" && (!resets || have == NotCarried || key == TokenKey || strings.HasPrefix(key, SANPrefix)):
			// The host keeps its own value.
		case !fixed:
			p.Carry = append(p.Carry, key)
		case want == "" || have == "" || digestsDiffer(want, have):
			p.Blocked = append(p.Blocked, key)
		}
	}
	for _, s := range servers {
		for _, key := range s.Settings.Own {
			if !slices.Contains(own.Own, key) && !(s.MayLack && slices.Contains(etcdOnlyKeys, key)) {
				p.Lacking = append(p.Lacking, key)
			}
		}
	}
	slices.Sort(p.Lacking)
	p.Lacking = slices.Compact(p.Lacking)
	return p
}

// invalidKey is what older agents report for a malformed key. K3s skips such a key, so no standby needs it.
const invalidKey = "a-key-with-an-invalid-name"

// etcdOnlyKeys make a server etcd-only. A new server is a full one, so it does not lack them.
var etcdOnlyKeys = []string{"disable-apiserver", "disable-controller-manager", "disable-scheduler"}

// findDisagreement names two servers that disagree on a key. It returns "" if all agree.
func findDisagreement(key string, servers []CarrySource) string {
	optional := key == TokenKey || strings.HasPrefix(key, SANPrefix) || strings.HasPrefix(key, ManifestPrefix)
	for _, a := range servers {
		for _, b := range servers {
			ours, theirs := a.Settings.Digests[key], b.Settings.Digests[key]
			if ours != "" && ours != NotCarried && (theirs == "" && !optional && !b.MayLack || digestsDiffer(ours, theirs)) {
				return min(a.Host, b.Host) + " and " + max(a.Host, b.Host)
			}
		}
	}
	return ""
}

// digestsDiffer reports whether two values are known to differ. A digest is "KIND:HASH", and only
// digests of one kind can be compared.
func digestsDiffer(a, b string) bool {
	kind, _, isHash := strings.Cut(a, ":")
	return isHash && strings.HasPrefix(b, kind+":") && a != b
}

// Refusal says why the host cannot get the servers' settings, or returns nil.
func (p CarryPlan) Refusal(host string) *Refusal {
	const page = " (docs/7-background/k3s.md#cluster-wide-settings)"
	switch {
	case len(p.Disputed) > 0:
		return new(owner(NotQualified, "", "the K3s servers disagree on: "+strings.Join(p.Disputed, ", "),
			"make these equal on all servers; the files in K3s's config.yaml.d, such as suffrage-carried.yaml, override config.yaml"+page))
	case len(p.Manual) > 0:
		return new(owner(NotQualified, "",
			"it lacks K3s settings of the servers that Suffrage does not know or cannot carry: "+strings.Join(p.Manual, ", "),
			"set these on "+host+" as on the servers, with their files"+page))
	case len(p.Blocked) > 0:
		return new(owner(NotQualified, "",
			"its K3s settings differ from the servers' where Suffrage cannot override them: "+strings.Join(p.Blocked, ", "),
			"on "+host+", remove these from K3s's command line, drop-ins or manifests"+page))
	}
	return nil
}

// PlanCarry plans how the host in gets the settings of the voters whose agents answer. It asks the
// outgoing voter last. ok is false unless all these agents can carry settings.
func (v View) PlanCarry(in, out string) (p CarryPlan, ok bool) {
	var servers []CarrySource
	for _, m := range v.Members {
		h := v.host(m.Host)
		if m.Learner || h == nil || !h.Reachable || h.Name == in {
			continue
		}
		if h.Facts.K3sCarry == nil {
			return p, false
		}
		servers = append(servers, CarrySource{h.Name, h.Facts.K3sCarry, h.Grade() == fitness.EtcdOnly})
	}
	h := v.host(in)
	if h == nil || h.Facts.K3sCarry == nil || len(servers) == 0 {
		return p, false
	}
	slices.SortFunc(servers, func(a, b CarrySource) int {
		return cmp.Or(trueFirst(a.Host != out, b.Host != out), trueFirst(!a.MayLack, !b.MayLack), cmp.Compare(a.Host, b.Host))
	})
	return PlanCarry(h.Facts.K3sCarry, servers), true
}
