// Package k3scarry says which settings of the K3s servers a new server needs, and what keeps it from getting them.
//
// It compares the digests that agents report, and does no I/O. The controller asks it before a swap. Package k3sconfig asks it
// again on the new server, and then writes the settings.
package k3scarry

import (
	"maps"
	"slices"
	"strings"

	"suffrage/fitness"
)

// AnyValue marks a setting in fitness.Facts.K3sSettings whose value is not compared.
const AnyValue = "set"

// DifferingSettings returns the sorted cluster-wide keys of K3s in which a host differs from the
// servers. The host needs each key that any server sets, with the value of one of them. It may add
// only keys whose values are not compared. It serves facts without K3sCarry, as in some recorded inputs.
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

// Keys and digests of fitness.K3sCarry that have rules of their own.
const (
	// NotCarried is the digest of a key that cannot travel, such as a host's certificate.
	NotCarried = "not-carried"
	// TokenKey is the servers' token. Each server may spell it in another way.
	TokenKey = "token"
	// SANPrefix and ManifestPrefix begin keys that add up over all servers.
	SANPrefix, ManifestPrefix = "tls-san=", "manifests/"
)

// Source is a K3s server whose settings a new server gets.
type Source struct {
	Host     string
	Settings *fitness.K3sCarry
	// MayLack says that a missing key is no disagreement. An etcd-only server needs few of them.
	MayLack bool
}

// Plan says how a host becomes the same K3s server as the others. All keys are sorted.
type Plan struct {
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

// NewPlan compares a host's settings with the servers'. It prefers earlier servers as sources.
func NewPlan(own *fitness.K3sCarry, servers []Source) (p Plan) {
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
	resets := slices.ContainsFunc(servers, func(s Source) bool { return !s.MayLack })
	keys := slices.AppendSeq(slices.Collect(maps.Keys(wanted)), maps.Keys(own.Digests))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		want, have := wanted[key], own.Digests[key]
		flag, _, _ := strings.Cut(key, "=")
		fixed := slices.Contains(own.Fixed, key) || slices.Contains(own.Fixed, flag)
		switch hosts, isDisputed := findDisagreement(key, servers); {
		case key == invalidKey:
		case isDisputed:
			p.Disputed = append(p.Disputed, key+" ("+hosts[0]+" and "+hosts[1]+")")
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

// invalidKey is what recorded inputs have for a malformed key. K3s skips such a key, so no standby needs it.
const invalidKey = "a-key-with-an-invalid-name"

// etcdOnlyKeys make a server etcd-only. A new server is a full one, so it does not lack them.
var etcdOnlyKeys = []string{"disable-apiserver", "disable-controller-manager", "disable-scheduler"}

// Disagree reports whether two of the servers disagree on a key.
func Disagree(key string, servers ...Source) bool {
	_, found := findDisagreement(key, servers)
	return found
}

// findDisagreement returns two servers that disagree on a key, sorted.
func findDisagreement(key string, servers []Source) (hosts [2]string, found bool) {
	optional := key == TokenKey || strings.HasPrefix(key, SANPrefix) || strings.HasPrefix(key, ManifestPrefix)
	for _, a := range servers {
		for _, b := range servers {
			ours, theirs := a.Settings.Digests[key], b.Settings.Digests[key]
			if ours != "" && ours != NotCarried && (theirs == "" && !optional && !b.MayLack || digestsDiffer(ours, theirs)) {
				return [2]string{min(a.Host, b.Host), max(a.Host, b.Host)}, true
			}
		}
	}
	return hosts, false
}

// digestsDiffer reports whether two values are known to differ. A digest is "KIND:HASH", and only
// digests of one kind can be compared.
func digestsDiffer(a, b string) bool {
	kind, _, isHash := strings.Cut(a, ":")
	return isHash && strings.HasPrefix(b, kind+":") && a != b
}

// Obstacle says why a host cannot get the servers' settings, and what the owner can do.
type Obstacle struct{ Problem, Remedy string }

func (o Obstacle) String() string { return o.Problem + ": " + o.Remedy }

// Obstacle returns the first obstacle for the host, or nil.
func (p Plan) Obstacle(host string) *Obstacle {
	const page = " (docs/7-background/k3s.md#cluster-wide-settings)"
	switch {
	case len(p.Disputed) > 0:
		return &Obstacle{"the K3s servers disagree on: " + strings.Join(p.Disputed, ", "),
			"make these equal on all servers; the files in K3s's config.yaml.d, such as suffrage-carried.yaml, override config.yaml" + page}
	case len(p.Manual) > 0:
		return &Obstacle{"it lacks K3s settings of the servers that Suffrage does not know or cannot carry: " + strings.Join(p.Manual, ", "),
			"set these on " + host + " as on the servers, with their files" + page}
	case len(p.Blocked) > 0:
		return &Obstacle{"its K3s settings differ from the servers' where Suffrage cannot override them: " + strings.Join(p.Blocked, ", "),
			"on " + host + ", remove these from K3s's command line, drop-ins or manifests" + page}
	}
	return nil
}
