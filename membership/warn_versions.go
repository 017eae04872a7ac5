package membership

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/k3s/k3srelease"
)

// warnNotReadyForEtcd36 names the voters whose etcd can move votes, but must not go straight to 3.6.
func warnNotReadyForEtcd36(in Inputs) []Caution {
	var hosts []string
	newest := "" // of their K3s
	for _, m := range respondingVoters(in.View) {
		if !isOlder(m.Version, etcdBefore36) || findEtcdFault(m.Version) != noEtcdFault {
			continue
		}
		hosts = append(hosts, m.Label())
		if h, _ := in.View.HostNamed(m.Host); newest == "" || isOlder(newest, h.k3sVersion()) {
			newest = h.k3sVersion()
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	first, then := "etcd "+etcdBefore36, "3.6"
	if in.Policy.Distro().Embedded {
		first, then = "K3s "+k3sWithEtcd(newest, etcdBefore36), k3srelease.FirstWithEtcd("3.6")+" or any later one"
	}
	return []Caution{wholeCaution("etcd-upgrade-blocked", fmt.Sprintf(
		"etcd on %s is older than %s: upgrade to %s before %s, or removed members can come back (etcd-io/etcd#20995)",
		joinNames(hosts), etcdBefore36, first, then))}
}

// newestTestedK3s is the newest K3s that the labs have run. Later patch releases of it get no note.
const newestTestedK3s = "v1.36.3"

// noteUntestedK3s says once for the whole fleet that its newest K3s is of a later minor version than any that was tested.
func noteUntestedK3s(in Inputs) []Caution {
	newest := 0
	for _, h := range in.View.Hosts {
		newest = max(newest, minorOf(h.k3sVersion()))
	}

	tested := minorOf(newestTestedK3s)
	if !in.Policy.Distro().Embedded || newest <= tested {
		return nil
	}
	summary := fmt.Sprintf("K3s %s is newer than %s, the newest that Suffrage was tested with; Suffrage carries on as usual",
		minorText(newest), minorText(tested))
	return []Caution{newCaution(K3sUntested, "", summary, "")}
}

// noteMixedSuffrage says if the hosts that answer run different versions of Suffrage.
func noteMixedSuffrage(in Inputs) []Caution {
	hosts := map[string][]string{}
	for _, h := range in.View.Hosts {
		if h.Reachable && h.Software != "" {
			hosts[h.Software] = append(hosts[h.Software], h.Name)
		}
	}
	if len(hosts) < 2 {
		return nil
	}

	versions := each(slices.Sorted(maps.Keys(hosts)), func(version string) string {
		names := slices.Sorted(slices.Values(hosts[version]))
		if len(names) > 4 {
			names = append(names[:3], fmt.Sprintf("%d more", len(names)-3))
		}
		return version + " on " + text.JoinNames(names)
	})
	return []Caution{newCaution("versions-differ", "", "the hosts run different versions of Suffrage ("+strings.Join(versions, "; ")+")",
		advice.Textf("finish the upgrade%s", whatRuns))}
}
