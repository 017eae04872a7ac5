package membership

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// Upgrade is the version to which the fleet goes, host by host.
type Upgrade struct {
	// What is "suffrage", "etcd" or "k3s".
	What    string `json:"what"`
	Version string `json:"version"`
}

// The programs of an Upgrade. K3s is the third one.
const (
	suffrageProgram = "suffrage"
	etcdProgram     = "etcd"
)

// ParseUpgrade reads v1.36.4+k3s1, which is K3s, or etcd=3.6.12, suffrage=0.3.0 and
// k3s=v1.36.4+k3s1.
func ParseUpgrade(text string) (Upgrade, error) {
	what, version, named := strings.Cut(text, "=")
	if !named {
		what, version = K3s, text
	}
	u := Upgrade{what, strings.TrimPrefix(version, "v")}
	if what == K3s {
		u.Version = "v" + u.Version
	}
	known := slices.Contains([]string{suffrageProgram, etcdProgram, K3s}, what)
	if !known || toSemver(version) == "" || what == K3s && k3sBuildNumber(version) == 0 {
		return Upgrade{}, fmt.Errorf("%.60q is no version to go to: write v1.36.4+k3s1 for K3s, etcd=3.6.12 or suffrage=0.3.0", text)
	}
	return u, nil
}

// String is "etcd 3.6.12".
func (u Upgrade) String() string { return u.programName() + " " + u.Version }

// programName returns the name of the upgraded program as people write it.
func (u Upgrade) programName() string {
	if u.What == K3s {
		return "K3s"
	}
	return u.What
}

// On is the version that runs on a host, or "" if nobody reports it.
func (u Upgrade) On(v View, host string) string {
	if m := lists.Find(v.Members, func(m Member) bool { return m.Host == host }); u.What == etcdProgram && m != nil {
		return m.Version
	}
	h := v.host(host)
	switch {
	case h == nil:
		return ""
	case u.What == K3s:
		return h.k3sVersion()
	case u.What == suffrageProgram:
		return h.Software
	}
	return ""
}

// Reached reports whether the version runs on a host. A build between two releases has its commit
// behind the version.
func (u Upgrade) Reached(v View, host string) bool {
	runs, _, _ := strings.Cut(u.On(v, host), " ")
	return runs == u.Version || u.On(v, host) == u.Version
}

// CanUpgrade says why the fleet cannot go to a version, host by host; nothing means that it can. It
// holds before the first host, and again after each with what runs then.
//
// The version may be one with which no vote can move: the way to a safe one may lead through it.
//
// The name of a K3s, or of a Suffrage that runs etcd, does not tell which etcd it brings. So that
// etcd is judged once the first host reports it.
func CanUpgrade(in Inputs, to Upgrade) []Refusal {
	if why := in.View.WhyUnusable(); why != "" {
		return []Refusal{in.View.unusableRefusal(why)}
	}
	var refusals []Refusal
	switch to.What {
	case K3s:
		refusals = in.checkK3sUpgrade(to)
	case suffrageProgram:
		for _, h := range in.View.Hosts {
			refusals = append(refusals, to.checkJumpFrom(h.Name, h.Software, anyMinors)...)
		}
	case etcdProgram:
		refusals = in.checkEtcdUpgrade(to)
	}
	if to.What == K3s && in.Policy.Distro().Embedded || to.What == suffrageProgram && in.Policy.Distro().OwnMember {
		for _, m := range in.View.Members {
			if to.Reached(in.View, m.Host) {
				refusals = append(refusals, in.checkEtcdUpgrade(Upgrade{etcdProgram, m.Version})...)
			}
		}
	}
	return finalizeRefusals(refusals, in)
}

// How many minor versions an upgrade may be ahead of what runs. The first is for members of etcd, and
// for API servers; kubelets may be further behind: https://kubernetes.io/releases/version-skew-policy/
const (
	serverMinors  = 1
	kubeletMinors = 3
	anyMinors     = 1 << 20
)

// checkJumpFrom refuses if the new version is older than the one that a host runs, or too many minor versions
// ahead.
func (u Upgrade) checkJumpFrom(host, runs string, most int) []Refusal {
	now, then := minorOf(runs), minorOf(u.Version)
	switch {
	case isOlder(u.Version, runs):
		return []Refusal{owner(OlderVersion, host,
			fmt.Sprintf("%s runs %s %s, and %s is older", host, u.programName(), runs, u.Version),
			advice.Textf("choose a newer version%s", whatRuns))}
	case now != 0 && then-now > most:
		return []Refusal{owner(VersionSkew, host,
			fmt.Sprintf("%s runs %s %s, and %s is %d minor versions ahead, but the limit is %d",
				host, u.programName(), runs, u.Version, then-now, most),
			advice.Textf("first upgrade %s to %s %s%s", host, u.programName(), minorText(min(now+most, then-most)), whatRuns)).
			withFigure("minor_versions", int64(then-now), int64(most), "1")}
	}
	return nil
}

// unknownVersionRefusal returns the refusal for a host whose version nobody reports.
func (u Upgrade) unknownVersionRefusal(host string) Refusal {
	return owner(VersionSkew, host, "nobody reports which "+u.programName()+" "+host+" runs", explainAdvice(host))
}

// checkEtcdUpgrade compares a version of etcd with what the members run. etcd refuses to go back to an
// older minor version, and members work together only with the next one.
func (in Inputs) checkEtcdUpgrade(to Upgrade) (refusals []Refusal) {
	for _, m := range in.View.Members {
		if m.Version == "" {
			refusals = append(refusals, to.unknownVersionRefusal(m.Label()))
		}
		refusals = append(refusals, to.checkJumpFrom(m.Label(), m.Version, serverMinors)...)
		refusals = append(refusals, in.checkRequiredPatch(m, to)...)
	}
	return refusals
}

// etcdBefore36 is the version of etcd that has to run before 3.6. k3sBeforeEtcd36 brings it, and the next minor
// version of K3s brings 3.6.
const etcdBefore36, k3sBeforeEtcd36 = "3.5.26", "v1.33.7+k3s3"

// requiredPatches are the versions of etcd that have to run before the next minor version, oldest first. k3s brings
// such an etcd, and the next minor version of K3s brings the next one of etcd.
// See docs/2-install/requirements.md#unsafe-versions-of-etcd.
var requiredPatches = []struct{ etcd, k3s, why string }{
	{etcdBefore36, k3sBeforeEtcd36, "if 3.6 follows, removed members can come back (etcd-io/etcd#20995)"},
	{"3.6.11", "v1.36.2+k3s1", "etcd supports an upgrade to 3.7 only from 3.6.11 or later"},
}

// checkRequiredPatch refuses an upgrade of etcd or K3s with which a member would skip one of requiredPatches.
func (in Inputs) checkRequiredPatch(m Member, to Upgrade) []Refusal {
	for _, patch := range requiredPatches {
		first := Upgrade{etcdProgram, patch.etcd}
		if to.What == K3s {
			first = Upgrade{K3s, patch.k3s}
		}
		if minorOf(to.Version) <= minorOf(first.Version) || !isOlder(m.Version, patch.etcd) {
			continue
		}
		who := "every host"
		// A rollout to that version would be refused as a downgrade of such a member.
		if slices.ContainsFunc(in.View.Members, func(o Member) bool { return isOlder(first.Version, first.On(in.View, o.Host)) }) {
			who = m.Label() + " by hand"
		}
		return []Refusal{owner(UnsafeVersion, m.Label(), fmt.Sprintf("%s runs etcd %s, and %s", m.Label(), m.Version, patch.why),
			advice.Textf("first upgrade %s to %s%s", who, first, whatRuns))}
	}
	return nil
}

// checkK3sUpgrade compares a version of K3s with what the hosts run. API servers work together only with
// the next minor version. Hosts without a vote run a kubelet, which must not be newer than any API
// server.
func (in Inputs) checkK3sUpgrade(to Upgrade) (refusals []Refusal) {
	v := in.View
	if in.Policy.Distro().Embedded { // else K3s uses an etcd that it does not bring
		for _, m := range v.Members {
			refusals = append(refusals, in.checkRequiredPatch(m, to)...)
		}
	}
	var servers, agents []Host
	for _, h := range v.Hosts {
		if in.isK3sServer(h) {
			servers = append(servers, h)
		} else if h.k3sVersion() != "" {
			agents = append(agents, h)
		}
	}
	if len(servers) == 0 {
		return append(refusals, owner(VersionSkew, "", "nobody reports a K3s server",
			advice.Textf("see docs/4-operate/kubernetes.md for what Suffrage needs to read Nodes%s", whatRuns)))
	}
	oldest := servers[0]
	for _, h := range servers {
		if h.k3sVersion() == "" {
			refusals = append(refusals, to.unknownVersionRefusal(h.Name))
		}
		refusals = append(refusals, to.checkJumpFrom(h.Name, h.k3sVersion(), serverMinors)...)
		if minorOf(h.k3sVersion()) < minorOf(oldest.k3sVersion()) {
			oldest = h
		}
	}
	for _, h := range agents {
		refusals = append(refusals, to.checkJumpFrom(h.Name, h.k3sVersion(), kubeletMinors)...)
		if minorOf(h.k3sVersion()) > minorOf(oldest.k3sVersion()) && oldest.k3sVersion() != "" {
			refusals = append(refusals, owner(VersionSkew, h.Name,
				fmt.Sprintf("%s's kubelet runs %s, newer than the API server of %s with %s",
					h.Name, h.k3sVersion(), oldest.Name, oldest.k3sVersion()),
				advice.Textf("upgrade the K3s servers first, beginning with %s%s", oldest.Name, whatRuns)))
		}
	}
	return refusals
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
