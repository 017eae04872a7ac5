package view

import (
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/membership"
)

// h1 and h4 run K3s, and the agent of h5 has been away for a day. h2 is of the first release, which
// reports less.
func TestVersions(t *testing.T) {
	now := time.Now().UTC().Truncate(time.Second)
	in := pagetest.Fleet{Hosts: 5, Voters: 3, Silent: "h5"}.Look(now).Inputs
	ago := func(n int) int64 { return now.Add(-time.Duration(n) * time.Minute).UnixMicro() }
	for i := range in.View.Hosts {
		h := &in.View.Hosts[i]
		h.Software = "0.2.0"
		if h.Facts.Member != nil {
			h.Facts.Member.Started = ago(40)
		}
		if h.Name == "h2" {
			continue
		}
		h.Facts.Started, h.Facts.System = ago(5), fitness.System{Kernel: "6.12.48+deb13-cloud-amd64", Booted: ago(50)}
		switch h.Name {
		case "h1":
			h.Facts.K3s, h.Facts.K3sStarted, h.Node = "v1.36.4+k3s1", ago(40), &membership.Node{Kubelet: "v1.35.6+k3s1"}
		case "h3":
			h.Software = "0.3.0-dev 6d1e44e modified"
			h.Facts.Member.Started = ago(7)
		case "h4":
			h.Facts.K3s = "v1.36.4+k3s1"
		}
	}
	recorded := membership.Inputs{Now: now, View: membership.View{Hosts: []membership.Host{in.View.Hosts[4]}}}
	recorded.View.Hosts[0].Since = now.Add(-30 * time.Minute)
	in.View.Hosts[4].Software, in.View.Hosts[4].Facts = "", fitness.Facts{}
	in.View.Members[0].Version = ""

	v := versionsOf(in, recorded)
	v.markUntried([]string{"0.2.0"})
	var b strings.Builder
	v.Print(&b)
	const want = `PROGRAM   HOST  VERSION                          SINCE         REPORT
suffrage  h1    0.2.0                            5 min ago     0 s ago
suffrage  h2    0.2.0                            not reported  0 s ago
suffrage  h3    0.3.0-dev 6d1e44e modified *     5 min ago     0 s ago
suffrage  h4    0.2.0                            5 min ago     0 s ago
suffrage  h5    0.2.0                            5 min ago     30 min ago
etcd      h1    not reported                     40 min ago    never
etcd      h2    3.7.3                            40 min ago    0 s ago
etcd      h3    3.7.3                            7 min ago     0 s ago
k3s       h1    v1.35.6+k3s1, next v1.36.4+k3s1  40 min ago    0 s ago
k3s       h4    v1.36.4+k3s1                     not reported  0 s ago
linux     h1    6.12.48+deb13-cloud-amd64        50 min ago    0 s ago
linux     h2    not reported                     not reported  never
linux     h3    6.12.48+deb13-cloud-amd64        50 min ago    0 s ago
linux     h4    6.12.48+deb13-cloud-amd64        50 min ago    0 s ago
linux     h5    6.12.48+deb13-cloud-amd64        50 min ago    30 min ago

* This fleet has not yet run this version in dry-run. To see what it would do:
suffrage mode dry-run
`
	if b.String() != want {
		t.Errorf("it prints\n%s\nwant\n%s", b.String(), want)
	}
}
