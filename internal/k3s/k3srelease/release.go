// Package k3srelease knows what differs between K3s's releases. K3s changes its etcd and its behaviour in patch releases, so
// the minor version tells nothing. A release that the table lacks is unknown. Callers prefer what a running etcd or its data say.
package k3srelease

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/semver"
)

// Release is one release of K3s.
type Release struct {
	// Tag is its name, such as v1.33.7+k3s3.
	Tag string
	// Etcd is the version of its etcd, such as 3.5.26.
	Etcd   string
	traits Trait
}

// Trait is a behaviour that only some releases have.
type Trait int

const (
	// EtcdInVPN: with vpn-auth, etcd gets the VPN's address in place of node-ip (k3s-io/k3s#14515). New in
	// pkg/executor/embed/embed.go replaces cfg.NodeIP.
	EtcdInVPN Trait = 1 << iota
	// LoopsAtNewAddress: K3s exits again and again while its Node has an old address (k3s-io/k3s#12639). It has kube-router 2.5,
	// and pkg/agent/netpol/netpol.go does not wait for the kubelet.
	LoopsAtNewAddress
	// CrashesAtStaleRole: the leader panics at a new learner while a Node has the role etcd and no member. The release lacks
	// k3s-io/k3s@499e1b564 or its backport.
	CrashesAtStaleRole
	// WaitsAsEtcdOnly: an etcd-only server starts etcd only after its setting "server" has answered (k3s-io/k3s#12754). The
	// release lacks k3s-io/k3s@0ec47408e or its backport.
	WaitsAsEtcdOnly
)

// Has reports whether the release has a trait. It is false for the zero Release.
func (r Release) Has(t Trait) bool { return r.traits&t != 0 }

// HasEtcd reports whether the release has this etcd or a later one. "3.6" stands for 3.6.0.
func (r Release) HasEtcd(least string) bool { return semver.Compare("v"+r.Etcd, "v"+least) >= 0 }

// beforeTable stands for all releases before the table. None has a later etcd than v1.29.15+k3s1.
var beforeTable = Release{Etcd: "3.5.19", traits: CrashesAtStaleRole | WaitsAsEtcdOnly}

// All returns the known releases, the oldest first.
func All() []Release { return slices.Clone(releases) }

// Find returns a release by its version. It returns the zero Release for an unknown one. A version without "+k3s" is the first
// build of that patch release.
func Find(version string) (r Release, isKnown bool) {
	if !semver.IsValid(version) {
		return Release{}, false
	}
	i, isListed := search(version)
	switch {
	case isListed, i < len(releases) && BuildNumber(version) == 0 && semver.Compare(releases[i].Tag, version) == 0:
		return releases[i], true
	case i == 0:
		r = beforeTable
		r.Tag = version
		return r, true
	}
	return Release{}, false
}

// Has reports whether a version is known to have a trait.
func Has(version string, t Trait) bool {
	r, _ := Find(version)
	return r.Has(t)
}

// HasEtcdMinor reports whether a version has at least this minor version of etcd, such as "3.6". That also has an answer for an
// unknown release: etcd cannot go back to an earlier minor version, so K3s cannot either.
func HasEtcdMinor(version, minor string) bool {
	if r, isKnown := Find(version); isKnown || !semver.IsValid(version) {
		return r.HasEtcd(minor)
	}
	i, _ := search(version)
	return releases[i-1].HasEtcd(minor)
}

// First returns the tag of the oldest release that fits, from a version on. It returns "" if there is none.
func First(from string, fits func(Release) bool) string {
	start, _ := search(from)
	if i := slices.IndexFunc(releases[start:], fits); i >= 0 {
		return releases[start+i].Tag
	}
	return ""
}

// FirstWithEtcd returns the tag of the oldest release with this etcd or a later one, or "".
func FirstWithEtcd(least string) string {
	return First("", func(r Release) bool { return r.HasEtcd(least) })
}

// search returns the place of a version in the table. An invalid version comes before all releases.
func search(version string) (i int, isListed bool) {
	return slices.BinarySearchFunc(releases, version, func(r Release, version string) int {
		return cmp.Or(semver.Compare(r.Tag, version), cmp.Compare(BuildNumber(r.Tag), BuildNumber(version)))
	})
}

// BuildNumber returns K3s's own number behind Kubernetes' version: 3 in v1.33.7+k3s3. It is 0 without one.
func BuildNumber(version string) int {
	n, err := strconv.Atoi(strings.TrimPrefix(semver.Build(version), "+k3s"))
	if err != nil {
		return 0
	}
	return n
}
