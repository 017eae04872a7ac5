package membership

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/k3s/k3srelease"
)

// Upgrade is the version to which the fleet goes, host by host.
type Upgrade struct {
	// What is "suffrage", "etcd" or "k3s".
	What    string `json:"what"`
	Version string `json:"version"`
}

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
	if !known || toSemver(version) == "" || what == K3s && k3srelease.BuildNumber(u.Version) == 0 {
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
// The etcd of a known K3s is judged before the first host. Every etcd is judged once a host reports it, also
// that of a Suffrage that runs etcd.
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
		if to.Version != "" {
			refusals = append(refusals, in.checkRequiredPatch(m, etcdProgram, to.Version)...)
		}
	}
	return refusals
}

// requiredPatches are the versions of etcd that have to run before the next minor version, oldest first.
// See docs/2-install/requirements.md#unsafe-versions-of-etcd.
var requiredPatches = []struct{ etcd, why string }{
	{etcdBefore36, "if 3.6 follows, removed members can come back (etcd-io/etcd#20995)"},
	{"3.6.11", "etcd supports an upgrade to 3.7 only from 3.6.11 or later"},
}

// checkRequiredPatch refuses an upgrade with which a member would skip one of requiredPatches. etcd is the version that it
// would get. An empty one is unknown, and may be of the next minor version.
func (in Inputs) checkRequiredPatch(m Member, what, etcd string) []Refusal {
	for _, patch := range requiredPatches {
		if etcd != "" && minorOf(etcd) <= minorOf(patch.etcd) || !isOlder(m.Version, patch.etcd) {
			continue
		}
		first := Upgrade{etcdProgram, patch.etcd}
		if what == K3s {
			first = Upgrade{K3s, k3sWithEtcd(Upgrade{What: K3s}.On(in.View, m.Host), patch.etcd)}
		}
		who := "every host"
		// A rollout to that version would be refused as a downgrade of such a member.
		if slices.ContainsFunc(in.View.Members, func(o Member) bool { return isOlder(first.Version, first.On(in.View, o.Host)) }) {
			who = m.Label() + " by hand"
		}
		detail := fmt.Sprintf("%s runs etcd %s, and %s", m.Label(), m.Version, patch.why)
		if etcd == "" {
			detail += "; Suffrage does not know which etcd the new K3s has"
		}
		return []Refusal{owner(UnsafeVersion, m.Label(), detail, advice.Textf("first upgrade %s to %s%s", who, first, whatRuns))}
	}
	return nil
}

// checkEtcdOfK3s compares the etcd that a K3s brings with what the members run.
func (in Inputs) checkEtcdOfK3s(to Upgrade) (refusals []Refusal) {
	release, isKnown := k3srelease.Find(to.Version)
	runsIt := func(h Host) bool { return in.isK3sServer(h) && h.Node != nil && h.Node.Kubelet == to.Version }
	if !isKnown && slices.ContainsFunc(in.View.Hosts, runsIt) { // CanUpgrade judges the etcd that runs there
		return nil
	}

	for _, m := range in.View.Members {
		refusals = append(refusals, in.checkRequiredPatch(m, K3s, release.Etcd)...)

		// A K3s that runs another etcd than its tag has is a build of the owner's. So the table may be wrong about the next one too.
		now, _ := k3srelease.Find(to.On(in.View, m.Host))
		if now.Etcd != m.Version || !isOlder(now.Tag, to.Version) || !isOlder(release.Etcd, m.Version) {
			continue
		}
		next := "choose a newer version"
		fits := func(r k3srelease.Release) bool { return r.HasEtcd(m.Version) && minorOf(r.Tag) == minorOf(now.Tag)+1 }
		if tag := k3srelease.First(to.Version, fits); tag != "" {
			next = "choose K3s " + tag + " or a later patch"
		}
		refusals = append(refusals, owner(OlderVersion, m.Label(),
			fmt.Sprintf("%s runs etcd %s, and %s has the older %s", m.Label(), m.Version, to, release.Etcd),
			advice.Textf("%s%s", next, whatRuns)))
	}
	return refusals
}

// checkK3sUpgrade compares a version of K3s with what the hosts run. API servers work together only with
// the next minor version. Hosts without a vote run a kubelet, which must not be newer than any API
// server.
func (in Inputs) checkK3sUpgrade(to Upgrade) (refusals []Refusal) {
	v := in.View
	if in.Policy.Distro().Embedded { // else K3s uses an etcd that it does not bring
		refusals = in.checkEtcdOfK3s(to)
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
