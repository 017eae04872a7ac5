package systemd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"suffrage/membership"
)

// What the pods of a real K3s see of TestPodsLaptops.

// unmovablePod matches the pods that a swap has to leave on their host.
var unmovablePod = regexp.MustCompile(`^(coredns|pinned|prometheus|by-hand|database)\b`)

// checkPods compares all pods with those before the swaps. Those of wired hosts and those that cannot move must have
// their first container, and the plans must have named the latter. The pod whose budget opens must have left.
func (f *laptopFleet) checkPods(before map[string]podState, planned membership.Plan, swaps []membership.Operation) {
	t, now := f.t, f.pods()
	for name, was := range before {
		isWired, isUnmovable := slices.Contains(f.names, was.Node), unmovablePod.MatchString(name)
		if (isWired || isUnmovable) && now[name] != was {
			t.Errorf("the pod %s was %+v, and is %+v", name, was, now[name])
		}
		if _, stayed := now[name]; stayed && strings.HasPrefix(name, "storage-") {
			t.Errorf("the pod %s is still on %s, although its budget opens after the cordon", name, was.Node)
		}
		if !isUnmovable {
			continue
		}
		swap := slices.IndexFunc(swaps, func(op membership.Operation) bool { return op.Out == was.Node })
		switch {
		case swap < 0:
			t.Errorf("the pod %s began on %s, so it met no drain", name, was.Node)
		case !strings.Contains(swaps[swap].Why, name):
			t.Errorf("the swap of %s does not name the pod %s: %s", was.Node, name, swaps[swap].Why)
		case was.Node == planned.Out && !strings.Contains(planned.Why, name):
			t.Errorf("dry-run did not name the pod %s: %s", name, planned.Why)
		}
	}
}

// checkNetworkPolicies checks that K3s's controller enforces the home lab's policy on the new servers.
func (f *laptopFleet) checkNetworkPolicies() {
	for name, m := range f.hosts {
		if !strings.Contains(m.run("iptables-save"), "own-namespace") {
			f.t.Errorf("%s has no rule for the network policy", name)
		}
	}
}

// freeLaptops types the commands that status prints after the last swap. The first drain has to time out at the
// database's budget, and the last command overrides that. No pod may be left on a laptop, except those of DaemonSets.
func (f *laptopFleet) freeLaptops() {
	t, h1 := f.t, f.hosts["h1"]
	status := h1.enter("sudo suffrage status")
	commands := regexp.MustCompile(`(?m)^  (kubectl|sleep) .*$`).FindAllString(status, -1)
	if len(commands) == 0 {
		t.Error("status does not say how to free the laptops")
	}
	for i, command := range commands {
		out, err := h1.typing("/", "exec 2>&1; "+command)
		if meetsBudget := i == len(commands)-2; (err != nil) != meetsBudget {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
	for name, pod := range f.pods() {
		if pod.Node != "" && !slices.Contains(f.names, pod.Node) && !strings.HasPrefix(name, "client-") {
			t.Errorf("the pod %s is still on %s", name, pod.Node)
		}
	}
}

// checkDNS waits until Kubernetes has noticed that the laptops are off. No lookup of a wired host may have failed by then.
func (f *laptopFleet) checkDNS(since time.Time) {
	f.await("the laptops are not ready", func() error {
		_, err := f.kubectl("wait", "--for=condition=Ready=Unknown", "node/l1", "node/l2", "node/l3", "--timeout=10s")
		return err
	})
	noticed := time.Now()
	var lookups traffic
	for _, name := range f.names {
		f.await("the pod on "+name+" asks again", func() error {
			lookups = f.trafficSince(since).ofKind("dns")
			if !slices.ContainsFunc(lookups, func(r request) bool { return r.host == name && r.began.After(noticed) }) {
				return fmt.Errorf("no lookup since %s", noticed.Format(clock))
			}
			return nil
		})
	}
	failed := lookups.failed()
	f.t.Logf("%d of %d DNS lookups failed, the longest took %s", len(failed), len(lookups), lookups.longest().Round(time.Millisecond))
	if len(failed) > 0 {
		f.t.Errorf("the first lookup that failed: %s\nthe last: %s", failed[0], failed[len(failed)-1])
	}
}

// logWrites gives the figures of docs/7-background/performance.md: what the pods on wired hosts saw before, during and after the swaps.
func (f *laptopFleet) logWrites(began, firstSwap, moved time.Time) {
	var seen traffic
	between := func(from, to time.Time) traffic {
		return seen.where(func(r request) bool { return r.began.After(from) && r.began.Before(to) })
	}
	f.await("the pods write after the last swap", func() error {
		seen = f.trafficSince(began.Add(-time.Minute))
		if n := len(between(moved, time.Now()).ofKind("write")); n < 200 {
			return fmt.Errorf("%d writes", n)
		}
		return nil
	})
	f.t.Logf("the median write of a pod took %s before the swaps, and %s after them",
		between(time.Time{}, firstSwap).ofKind("write").median(), between(moved, time.Now()).ofKind("write").median())
	f.t.Logf("during the swaps:%s", between(firstSwap, moved))
}
