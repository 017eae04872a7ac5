package kube

import (
	"cmp"
	"testing"
	"time"

	"suffrage/membership"
)

func TestDrainLeavesPodsWithTheirData(t *testing.T) {
	const (
		writes = `,"containers":[{"volumeMounts":[{"name":"v"}]}]`
		reads  = `,"containers":[{"volumeMounts":[{"name":"v","readOnly":true},{"name":"other"}]}]`
	)
	hostPath := func(source string) string { return `"volumes":[{"name":"v","hostPath":{` + source + `}}]` }
	data := hostPath(`"path":"/srv/db"`)
	onHostPath := volumeWith("Bound", `,"hostPath":{"path":"/srv/db"}`)
	for _, tt := range []struct {
		why, spec, volumes, nodes string
		want                      stayReason
	}{
		{why: "a host path", spec: data + writes, want: dataOnHost},
		{why: "an init container writes", spec: data + reads + `,"initContainers":[{"volumeMounts":[{"name":"v"}]}]`, want: dataOnHost},
		{why: "the other Node is cordoned for now", spec: data + writes, nodes: nodeH4(`,"spec":{"unschedulable":true}`), want: dataOnHost},
		{why: "it selects its host", spec: data + writes + `,"nodeSelector":{"disk":"ssd"}`, want: noOtherHost},
		{why: "a name like a system path", spec: hostPath(`"path":"/devel"`) + writes, want: dataOnHost},
		{why: "a removable disk", spec: hostPath(`"path":"/run/media/usb"`) + writes, want: dataOnHost},
		{why: "a claim of a host path", spec: mountsClaim + writes, volumes: onHostPath, want: dataOnHost},
		{why: "a local volume that another Node matches", spec: mountsClaim + writes, want: dataOnHost,
			volumes: volumeWith("Bound", `,"local":{"path":"/mnt"},"nodeAffinity":{"required":`+onlyOn("h4")+`}`)},
		{why: "local-path", spec: mountsClaim + writes, want: noOtherHost,
			volumes: volumeWith("Bound", `,"hostPath":{"path":"/srv/db"},"nodeAffinity":{"required":`+onlyOn("h3")+`}`)},
		{why: "an ephemeral claim", spec: `"volumes":[{"name":"v","ephemeral":{}}]` + writes, want: usesEphemeral},
		{why: "it only reads", spec: data + reads},
		{why: "it only reads a claim", spec: mountsClaim + reads, volumes: onHostPath},
		{why: "a volume on the network", spec: mountsClaim + writes, volumes: volumeWith("Bound", `,"nfs":{"path":"/db"}`)},
		{why: "a socket", spec: hostPath(`"path":"/srv/api","type":"Socket"`) + writes},
		{why: "a socket without a type", spec: hostPath(`"path":"/srv/api.sock"`) + writes},
		{why: "a device without a type", spec: hostPath(`"path":"/dev/dri"`) + writes},
		{why: "the time zone", spec: hostPath(`"path":"/etc/localtime"`) + writes},
	} {
		t.Run(tt.why, func(t *testing.T) {
			t.Parallel()
			start := func() (*fakeCluster, Drainer) {
				c := &fakeCluster{nodes: cmp.Or(tt.nodes, nodeH4("")), pod: podWith(tt.spec), volumes: tt.volumes}
				return c, Drainer{Nodes: c.connect(t), Timeout: time.Minute}
			}
			c, d := start()
			d.HostStaysUp = true
			names, err := d.PinnedPods(t.Context(), "h3")
			if err != nil || tt.want == "" && names != "" || tt.want != "" && names != "shop/db-0 ("+string(tt.want)+")" {
				t.Errorf("the plan names %q, want %q: %v", names, tt.want, err)
			}
			err = d.Drain(t.Context(), "h3", membership.CordonEtcdOnly, func(string) {})
			if needsHost := tt.want == dataOnHost || tt.want == noOtherHost; err != nil || c.evicted != (tt.want == "") || c.cordoned == needsHost {
				t.Errorf("a step down: evicted %t, cordoned %t: %v", c.evicted, c.cordoned, err)
			}

			c, d = start()
			if err := d.Drain(t.Context(), "h3", "down-1", func(string) {}); err != nil || c.evicted == (tt.want == dataOnHost) || !c.cordoned {
				t.Errorf("maintenance: evicted %t, cordoned %t: %v", c.evicted, c.cordoned, err)
			}
		})
	}
}
