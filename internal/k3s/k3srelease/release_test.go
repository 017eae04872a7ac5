package k3srelease

import (
	"testing"

	"golang.org/x/mod/semver"
)

// The search and HasEtcdMinor rely on this order.
func TestTableIsSorted(t *testing.T) {
	for i, r := range releases {
		if at, isListed := search(r.Tag); !isListed || at != i || !semver.IsValid("v"+r.Etcd) {
			t.Errorf("%+v is out of place, or has no etcd", r)
		}
		if i > 0 && !r.HasEtcd(semver.MajorMinor("v" + releases[i-1].Etcd)[1:]) {
			t.Errorf("%s goes back to etcd %s", r.Tag, r.Etcd)
		}
	}
}

func TestFind(t *testing.T) {
	for _, c := range []struct {
		version, etcd    string
		inVPN, hasEtcd36 bool
	}{
		{"v1.29.4+k3s1", "3.5.19", false, false},
		{"v1.33.7", "3.5.25", false, false},
		{"v1.33.7+k3s3", "3.5.26", false, false},
		{"v1.33.10+k3s1", "3.5.26", false, false},
		{"v1.33.11+k3s1", "3.6.7", false, true},
		{"v1.33.12+k3s1", "3.6.7", true, true},
		{"v1.33.13+k3s2", "3.6.14", true, true},
		{"v1.34.7+k3s1", "3.6.7", false, true},
		{"v1.35.5+k3s1", "3.6.7", true, true},
		{"v1.36.0+k3s1", "3.6.7", false, true},
		{"v1.36.1+k3s1", "3.6.7", true, true},

		// These are unknown.
		{"v1.32.99+k3s1", "", false, false},
		{"v1.33.11-rc1+k3s1", "", false, false},
		{"v1.36.8+k3s9", "", false, true},
		{"v1.99.0+k3s1", "", false, true},
		{"", "", false, false},
		{"latest", "", false, false},
	} {
		r, isKnown := Find(c.version)
		if r.Etcd != c.etcd || isKnown != (c.etcd != "") || r.Has(EtcdInVPN) != c.inVPN {
			t.Errorf("%q is %+v, and known: %t", c.version, r, isKnown)
		}
		if got := HasEtcdMinor(c.version, "3.6"); got != c.hasEtcd36 {
			t.Errorf("%q has etcd 3.6: %t", c.version, got)
		}
	}
}

func TestFirstWithEtcd(t *testing.T) {
	for etcd, want := range map[string]string{"3.5.26": "v1.32.11+k3s3", "3.6": "v1.33.11+k3s1", "3.7": "v1.37.0+k3s1", "3.99": ""} {
		if got := FirstWithEtcd(etcd); got != want {
			t.Errorf("etcd %s came with %q, want %q", etcd, got, want)
		}
	}
}
