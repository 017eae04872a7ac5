package membership

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/k3s/k3srelease"
)

// onK3s gives the first of three servers one release, and the others another.
func onK3s(base Inputs, first, others k3srelease.Release) Inputs {
	base.View.Hosts, base.View.Members = slices.Clone(base.View.Hosts), slices.Clone(base.View.Members)
	for i, r := range []k3srelease.Release{first, others, others} {
		base.View.Hosts[i].Facts.K3s, base.View.Members[i].Version = r.Tag, r.Etcd
	}
	return base
}

func newK3sInputs(t *testing.T) Inputs {
	t.Helper()
	f := newFleet(3, 0)
	if err := f.apply("k3s"); err != nil {
		t.Fatal(err)
	}
	return f.inputs()
}

func releasesFrom131() []k3srelease.Release {
	return slices.DeleteFunc(k3srelease.All(), func(r k3srelease.Release) bool { return isOlder(r.Tag, "v1.31.0") })
}

// isSoundUpgrade has the rules of Kubernetes and etcd, apart from the guards.
func isSoundUpgrade(from, to k3srelease.Release) bool {
	if isOlder(to.Tag, from.Tag) || isOlder(to.Etcd, from.Etcd) || minorOf(to.Tag) > minorOf(from.Tag)+1 {
		return false
	}
	switch from.Etcd[:3] + " " + to.Etcd[:3] {
	case "3.5 3.6":
		return from.HasEtcd("3.5.26")
	case "3.6 3.7":
		return from.HasEtcd("3.6.11")
	}
	return from.Etcd[:3] == to.Etcd[:3]
}

// An upgrade is refused before the first host, or not at all. An advised release is a sound step.
func TestUpgradeBetweenAllReleases(t *testing.T) {
	base, tag := newK3sInputs(t), regexp.MustCompile(`v1\.\d+\.\d+\+k3s\d+`)
	for _, from := range releasesFrom131() {
		for _, to := range releasesFrom131() {
			refusals := CanUpgrade(onK3s(base, from, from), Upgrade{K3s, to.Tag})
			if isSoundUpgrade(from, to) != (len(refusals) == 0) {
				t.Fatalf("from %s to %s: %v", from.Tag, to.Tag, refusals)
			}
			if len(refusals) == 0 {
				if halfway := CanUpgrade(onK3s(base, to, from), Upgrade{K3s, to.Tag}); len(halfway) > 0 {
					t.Fatalf("from %s to %s, after the first host: %v", from.Tag, to.Tag, halfway)
				}
			}
			for _, r := range refusals {
				if next, isNamed := k3srelease.Find(tag.FindString(r.NextStep().Plain())); isNamed && !isSoundUpgrade(from, next) {
					t.Fatalf("from %s to %s: %s", from.Tag, to.Tag, r.NextStep().Plain())
				}
			}
		}
	}
}

// Votes move only if all voters run one safe etcd. Each advised release has a safe etcd, and is a sound step.
func TestVersionGuardsBetweenAllReleases(t *testing.T) {
	base := newK3sInputs(t)
	isSafe := func(r k3srelease.Release) bool {
		return r.HasEtcd("3.5.20") && (!r.HasEtcd("3.6") || r.HasEtcd("3.6.5"))
	}
	for _, one := range releasesFrom131() {
		safe, isNamed := k3srelease.Find(SafeK3s(one.Tag))
		isRight := isNamed && isSafe(safe) && isSoundUpgrade(one, safe)
		if isNamed != isRight || isSafe(one) == isNamed {
			t.Errorf("%s is safe from %q on", one.Tag, safe.Tag)
		}

		warnings := warnNotReadyForEtcd36(onK3s(base, one, one))
		ready, _ := k3srelease.Find(k3sWithEtcd(one.Tag, etcdBefore36))
		isAdvised := len(warnings) == 1 && strings.Contains(warnings[0].Text.Plain(), ready.Tag) && isSoundUpgrade(one, ready)
		if isAdvised != (isSafe(one) && !one.HasEtcd("3.5.26")) {
			t.Errorf("%s: %v", one.Tag, warnings)
		}

		for _, other := range releasesFrom131() {
			refusals := guardVersions(&assessment{in: onK3s(base, one, other)}, change{})
			if mayMove := isSafe(one) && one.Etcd == other.Etcd; mayMove != (len(refusals) == 0) {
				t.Fatalf("%s beside %s: %v", one.Tag, other.Tag, refusals)
			}
		}
	}
}
