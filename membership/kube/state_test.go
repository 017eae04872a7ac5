package kube

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestState(t *testing.T) {
	var k3s statusNode
	if err := json.Unmarshal([]byte(`{"metadata":{"labels":{"node-role.kubernetes.io/control-plane":"true"}},"status":{"nodeInfo":{"kubeletVersion":"v1.36.4+k3s1"}}}`), &k3s); err != nil {
		t.Fatal(err)
	}
	if n := k3s.toState(); n.Kubelet != "v1.36.4+k3s1" || !n.ControlPlane {
		t.Errorf("a K3s server: %+v", n)
	}
	var deleted statusNode
	const inZone = `{"metadata":{"deletionTimestamp":"2026-07-01T12:00:00Z","labels":{"topology.kubernetes.io/zone":"pve1"}}}`
	if err := json.Unmarshal([]byte(inZone), &deleted); err != nil {
		t.Fatal(err)
	}
	if n := deleted.toState(); !n.Deleting || n.Zone != "pve1" || k3s.toState().Deleting {
		t.Errorf("a Node in a zone that is being deleted: %+v", n)
	}
	for metadata, want := range map[string]bool{
		`{}`: false,
		`{"labels":{"node-role.kubernetes.io/etcd":"true"}}`:                                                              true,
		`{"labels":{"node-role.kubernetes.io/etcd":"true"},"annotations":{"etcd.k3s.cattle.io/node-name":"h1-0a1b2c3d"}}`: false,
	} {
		var w statusNode
		if err := json.Unmarshal([]byte(`{"metadata":`+metadata+`}`), &w); err != nil || w.toState().StaleEtcdRole != want {
			t.Errorf("%s: %v, want a stale role: %t", metadata, err, want)
		}
	}
	for _, c := range []struct{ why, status, ready, voter string }{
		{"a Node that no kubelet has told anything", `{}`, "", ""},
		{"no conditions", `{"conditions":[]}`, "", ""},
		{"others say nothing of Ready", `{"conditions":[{"type":"DiskPressure","status":"True"}]}`, "", ""},
		{"as a kubelet writes it", `{"conditions":[{"type":"Ready","status":"True","reason":"KubeletReady","lastTransitionTime":"2026-07-01T14:00:00+02:00"}]}`,
			"True (KubeletReady) since 1 Jul 12:00 UTC", ""},
		{"without a time", `{"conditions":[{"type":"Ready","status":"False","reason":"KubeletNotReady","lastTransitionTime":null}]}`, "False (KubeletNotReady)", ""},
		{"nobody has heard of it", `{"conditions":[{"type":"Ready","status":"Unknown"}]}`, "Unknown", ""},
		{"another word is no yes", `{"conditions":[{"type":"Ready","status":"true"}]}`, "Unknown", ""},
		{"nor is none", `{"conditions":[{"type":"Ready"}]}`, "Unknown", ""},
		{"as K3s writes it", `{"conditions":[{"type":"Ready","status":"True"},{"type":"EtcdIsVoter","status":"False","reason":"MemberIsLearner"}]}`,
			"True", "False (MemberIsLearner)"},
		{"a reason is one line, and not a long one", `{"conditions":[{"type":"Ready","status":"False","reason":"a\nb\u001b` + strings.Repeat("c", 200) + `"}]}`,
			"False (a b " + strings.Repeat("c", maxWord-4) + ")", ""},
	} {
		var w statusNode
		if err := json.Unmarshal([]byte(`{"metadata":{"name":"h1","annotations":{"a":"b"}},"spec":{"podCIDR":"10.0.0.0/24"},"status":`+c.status+`}`), &w); err != nil {
			t.Errorf("%s: %v", c.why, err)
			continue
		}
		n, ready, voter := w.toState(), "", ""
		if n.Ready != nil {
			ready = n.Ready.String()
		}
		if n.EtcdIsVoter != nil {
			voter = n.EtcdIsVoter.String()
		}
		if ready != c.ready || voter != c.voter || w.Name != "h1" || w.Annotations["a"] != "b" {
			t.Errorf("%s: Ready %q and EtcdIsVoter %q of %s, want %q and %q", c.why, ready, voter, w.Name, c.ready, c.voter)
		}
	}
}

func TestOnlyAnothersCordonCounts(t *testing.T) {
	for node, want := range map[string]bool{
		`{}`:                              false,
		`{"spec":{"unschedulable":true}}`: true,
		`{"spec":{"unschedulable":true},"metadata":{"annotations":{"suffrage.io/cordoned":"down-1"}}}`: false,
	} {
		var n statusNode
		if err := json.Unmarshal([]byte(node), &n); err != nil || n.toState().Cordoned != want {
			t.Errorf("%s: %+v, %v", node, n.toState(), err)
		}
	}
}

func TestNodeInK3sImageIsInDocker(t *testing.T) {
	for image, want := range map[string]bool{"K3s v1.36.3+k3s1": true, "Debian GNU/Linux 13 (trixie)": false, "": false} {
		var n statusNode
		if err := json.Unmarshal([]byte(`{"status":{"nodeInfo":{"osImage":"`+image+`"}}}`), &n); err != nil || n.toState().InDocker != want {
			t.Errorf("%q: %+v, %v", image, n.toState(), err)
		}
	}
}
