package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/k3s/k3srelease"
)

// guardVersions requires the same safe version of etcd on all voters. A skew names the voters that
// differ from the one with the lowest ID.
func guardVersions(a *assessment, c change) []Refusal {
	in := a.in
	var out []Refusal
	voters, fault := respondingVoters(in.View), noEtcdFault
	if c.exemptsLeaver {
		voters = slices.DeleteFunc(slices.Clone(voters), func(m Member) bool { return m.ID == c.leaves.ID })
	}
	for i, m := range voters {
		if i == 0 || m.Version != voters[i-1].Version {
			fault = findEtcdFault(m.Version)
		}
		if fault != noEtcdFault {
			next := "upgrade etcd on " + m.Label()
			if in.Policy.Distro().Embedded {
				next = "upgrade K3s on " + m.Label() + " to " + in.View.safeK3sFor(m) + " (versions: docs/2-install/requirements.md#k3s)"
			}
			out = append(out, owner(UnsafeVersion, m.Label(),
				fmt.Sprintf("etcd %s runs on %s: %s", cmp.Or(m.Version, "of an unknown version"), m.Label(), fault),
				advice.Textf("%s%s", next, whatRuns)).about(m.Version))
		}
		if first := voters[0].Version; m.Version != first && m.Version != "" && !a.toleratesSkew(c, first, m.Version) {
			out = append(out, hold(VersionSkew, m.Label(),
				fmt.Sprintf("%s runs etcd %s, but %s runs %s", m.Label(), m.Version, voters[0].Label(), first),
				"finish the upgrade: all voters must run the same version"))
		}
	}
	return out
}

// toleratesSkew reports whether a fleet that urgently needs voters may grow with two patch releases of etcd. After an
// upgrade of Suffrage, new members run its etcd beside one that has not restarted. With fewer than three voters
// that restart would stop all writes, so the upgrade can only be finished afterwards. A restored fleet first gets
// all its voters back, because nobody may be there to finish the upgrade.
func (a *assessment) toleratesSkew(c change, one, other string) bool {
	return c.kind == Grow && a.in.Policy.Distro().OwnMember && a.isResizeUrgent() && minorOf(one) == minorOf(other)
}

// needSameEtcd keeps a change from beginning that guardVersions would stop halfway, with an even number of voters. An
// upgrade of Suffrage restarts no member, so the voters may run an older etcd than a new member would.
// A fleet that is short of a voter may mix patch releases.
func needSameEtcd(a *assessment, h *Host, place vacancy) *Refusal {
	if h.Facts.Etcd == "" {
		return nil
	}

	voters := len(a.in.View.Voters())
	lacksVoter := voters == 1 || voters%2 == 0 || a.isRegrowing()
	mayMixPatches := place.out == "" && lacksVoter
	for _, m := range respondingVoters(a.in.View) {
		differs := m.Version != "" && m.Version != h.Facts.Etcd
		isTolerated := mayMixPatches && minorOf(m.Version) == minorOf(h.Facts.Etcd)
		if m.Host == place.out || !differs || isTolerated {
			continue
		}

		next := advice.Textf("finish the upgrade of Suffrage: %s", advice.Run("suffrage rollout restart"))
		if voters < 3 { // a rollout refuses to stop the quorum
			next = advice.Textf("finish the upgrade of Suffrage, which stops writes for some seconds: %s",
				advice.Sudo("systemctl restart suffrage-member").On(m.Label()))
		}
		detail := fmt.Sprintf("it would run etcd %s, but voter %s still runs %s", h.Facts.Etcd, m.Label(), m.Version)
		return new(owner(VersionSkew, "", detail, next))
	}
	return nil
}

// etcdFault is what is wrong with a version of etcd. docs/2-install/requirements.md#unsafe-versions-of-etcd lists the faults.
type etcdFault string

const (
	noEtcdFault   etcdFault = ""
	unknownEtcd   etcdFault = "nobody knows whether that is safe"
	untestedEtcd  etcdFault = "only 3.5 and later are known to be safe for membership changes"
	lostPromotion etcdFault = "before 3.5.20 a promotion is not stored, and is lost in the upgrade to 3.6 (etcd-io/etcd#19563)"
	failedRestart etcdFault = "before 3.6.4 a member can fail to start after a promotion (etcd-io/etcd#20387)"
	corruptDefrag etcdFault = "before 3.6.5 a member can corrupt its data if it defragments while it catches up (etcd-io/etcd#20271)"
)

func findEtcdFault(version string) etcdFault {
	var major, minor, patch int
	if n, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); n != 3 || err != nil {
		return unknownEtcd
	}
	switch {
	case major != 3 || minor < 5:
		return untestedEtcd
	case minor == 5 && patch < 20:
		return lostPromotion
	case minor == 6 && patch < 4:
		return failedRestart
	case minor == 6 && patch < 5:
		return corruptDefrag
	}
	return noEtcdFault
}

func hasSafeEtcd(r k3srelease.Release) bool { return findEtcdFault(r.Etcd) == noEtcdFault }

// SafeK3s is the next release of K3s with which votes can be moved safely. It is "" if this version is safe, or unknown. The
// guards judge the etcd that runs in any case.
func SafeK3s(version string) string {
	if r, isKnown := k3srelease.Find(version); !isKnown || hasSafeEtcd(r) {
		return ""
	}
	return k3srelease.First(version, hasSafeEtcd)
}

// safeK3sFor names the release of K3s that a member with an unsafe etcd needs. If its K3s is unknown, it names each that
// has ended a fault in this or a later minor version of etcd.
func (v View) safeK3sFor(m Member) string {
	if h, _ := v.HostNamed(m.Host); SafeK3s(h.k3sVersion()) != "" {
		return SafeK3s(h.k3sVersion()) + " or a later patch"
	}
	var fixes []string
	for _, r := range k3srelease.All() {
		if !hasSafeEtcd(r) && minorOf(r.Etcd) >= minorOf(m.Version) {
			fixes = append(fixes, SafeK3s(r.Tag))
		}
	}
	return strings.Join(slices.Compact(fixes), ", ") + " or a later patch"
}

// K3sFault says what is wrong with the etcd of a K3s. It returns "" if this version is safe, or unknown.
func K3sFault(version string) string {
	if r, isKnown := k3srelease.Find(version); isKnown {
		return string(findEtcdFault(r.Etcd))
	}
	return ""
}

// guardStaleRoles refuses to add a member while that would crash a voter's K3s.
func guardStaleRoles(in Inputs) (out []Refusal) {
	for _, h := range in.View.Hosts {
		if h.Node == nil || !h.Node.StaleEtcdRole || !in.Policy.Distro().Embedded {
			continue
		}
		crashes := func(s Host) bool {
			return in.isK3sServer(s) && k3srelease.Has(s.k3sVersion(), k3srelease.CrashesAtStaleRole)
		}
		if old := lists.Find(in.View.Hosts, crashes); old != nil {
			out = append(out, owner(UnsafeVersion, h.Name,
				fmt.Sprintf("%s's Node has the role etcd but no member, so K3s %s on %s can crash when a server joins (k3s-io/k3s@499e1b564)",
					h.Name, old.k3sVersion(), old.Name),
				advice.Run("kubectl label node %s node-role.kubernetes.io/etcd-", h.Name)))
		}
	}
	return out
}

// nextFixedRelease returns the first of these releases of etcd that a version has to go to, or "" if it has their fix.
// They are sorted, one for each minor version. Later minor versions have the fix from the start.
func nextFixedRelease(releases []string, version string) string {
	for _, first := range releases {
		if minorOf(version) <= minorOf(first) {
			if isOlder(version, first) {
				return first
			}
			break
		}
	}
	return ""
}

// toSemver returns a version as package semver reads it. It is empty if the text is no whole version.
// Suffrage calls itself "0.2.0-dev COMMIT", K3s "v1.36.4+k3s1" and etcd "3.6.7".
func toSemver(version string) string {
	version, _, _ = strings.Cut(version, " ")
	version = "v" + strings.TrimPrefix(version, "v")
	if semver.Canonical(version)+semver.Build(version) != version {
		return ""
	}
	return version
}

// isOlder reports whether a version is older than another one. It is not if one of them is unknown.
func isOlder(version, than string) bool {
	a, b := toSemver(version), toSemver(than)
	if a == "" || b == "" {
		return false
	}
	if c := semver.Compare(a, b); c != 0 {
		return c < 0
	}
	return k3srelease.BuildNumber(a) < k3srelease.BuildNumber(b)
}

// minorOf numbers the minor versions: 1036 is 1.36. It is 0 if the version is unknown.
func minorOf(version string) int {
	var major, minor int
	_, _ = fmt.Sscanf(semver.MajorMinor(toSemver(version)), "v%d.%d", &major, &minor)
	return 1000*major + minor
}

// minorText is a minor version as people write it: 1.36.
func minorText(minor int) string { return fmt.Sprintf("%d.%d", minor/1000, minor%1000) }

// The programs of an Upgrade. K3s is the third one.
const (
	suffrageProgram = "suffrage"
	etcdProgram     = "etcd"
)

// etcdBefore36 is the version of etcd that has to run before 3.6.
const etcdBefore36 = "3.5.26"

// k3sWithEtcd returns the first release of K3s, from a version on, that has this etcd or a later patch release of it. For an
// unknown version it chooses in the last minor version that has one, because any other might be a downgrade.
func k3sWithEtcd(from, etcd string) string {
	fits := func(r k3srelease.Release) bool { return r.HasEtcd(etcd) && minorOf(r.Etcd) == minorOf(etcd) }
	if tag := k3srelease.First(from, fits); tag != "" && toSemver(from) != "" {
		return tag
	}
	all := only(k3srelease.All(), fits)
	return k3srelease.First("v"+minorText(minorOf(all[len(all)-1].Tag)), fits)
}

// isK3sServer reports whether a host is a K3s server.
func (in Inputs) isK3sServer(h Host) bool {
	if in.Policy.Distro().Embedded {
		return in.View.Role(h.Name) != "standby"
	}
	return h.Node != nil && h.Node.ControlPlane && h.k3sVersion() != ""
}

// k3sVersion returns the version of K3s on a host, or "" if nobody reports it. The host's agent knows only what
// a start would run.
func (h Host) k3sVersion() string {
	if h.Node != nil && strings.Contains(h.Node.Kubelet, "+k3s") {
		return h.Node.Kubelet
	}
	return h.Facts.K3s
}
