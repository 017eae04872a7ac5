package k3s_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"

	"suffrage/mesh-tests/part"
)

// TestMembers is what K3s does with its members, on one fleet: three servers with
// the etcd role, and one for the API.
func TestMembers(t *testing.T) {
	part.In(part.K3s, part.RealK3sServers)
	f := quick(t, 3, true)

	f.step("servers are known by their Nodes", func(t *testing.T) {
		for _, h := range []string{"h1", "h2", "h3"} {
			name, address := f.member(t, h), f.Host(h).Address.String()
			f.until(t, h+" has its labels and annotations", h, func(n *core.Node) bool {
				return n.Labels[labelETCD] == "true" && n.Annotations[saysName] == name && n.Annotations[saysAddress] == address
			})
			f.reason(t, h, "MemberNotLearner")
		}
		f.until(t, "c1 has no etcd", "c1", func(n *core.Node) bool { // without a kubelet K3s writes no other role
			return n.Labels[labelETCD] == "" && (n.Labels["node-role.kubernetes.io/control-plane"] == "true" || !f.Double) && voter(n).Reason == ""
		})
	})

	f.step("a condition that stays is not refreshed", func(t *testing.T) {
		var first core.NodeCondition
		f.until(t, "h1 has a condition", "h1", func(n *core.Node) bool { first = voter(n); return first.Reason != "" })
		time.Sleep(2 * time.Second) // four looks; what is refreshed at each of them would show
		f.until(t, "h1 is read again", "h1", func(n *core.Node) bool {
			if c := voter(n); !c.LastHeartbeatTime.Equal(&first.LastHeartbeatTime) {
				t.Errorf("refreshed after %v", c.LastHeartbeatTime.Sub(first.LastHeartbeatTime.Time))
			}
			return true
		})
	})

	f.step("a fourth joins and is promoted", func(t *testing.T) {
		f.Start(f.Add("h4"))
		f.WaitVoting(f.Host("h4"))
		f.untilMembers(t, "h1", "h1", "h2", "h3", "h4")
		f.reason(t, "h4", "MemberNotLearner")
	})

	f.step("a second member of the same node name is refused", func(t *testing.T) {
		d := f.Add("twin")
		f.Configure(d, "server: "+f.Host("h1").ServerURL()+"\nnode-name: h2\ndisable-apiserver: true\n")
		f.Start(d)
		f.WaitExit(d)
		f.WaitLog(d, "duplicate node name found")
		if _, err := os.Stat(filepath.Join(d.Datastore(), "name")); !os.IsNotExist(err) {
			t.Errorf("its member name is kept: %v", err)
		}
		f.untilMembers(t, "h1", "h1", "h2", "h3", "h4")
	})

	f.step("a voter that stopped is still told as one", func(t *testing.T) {
		f.Stop(f.Host("h4"))
		time.Sleep(2 * time.Second) // four looks
		f.reason(t, "h4", "MemberNotLearner")
		f.Start(f.Host("h4"))
		f.WaitVoting(f.Host("h4"))
		f.reason(t, "h4", "MemberNotLearner")
	})

	before := f.member(t, "h4")
	f.step("an annotation removes a member", func(t *testing.T) {
		f.annotate(t, "h4", map[string]any{askRemove: "true"})
		f.untilMembers(t, "h1", "h1", "h2", "h3")
		// A server that reaches another one's API puts the other annotations back.
		f.until(t, "it is told", "h4", func(n *core.Node) bool {
			_, asked := n.Annotations[askRemove]
			return n.Annotations[saysRemoved] == before && !asked
		})
		f.reason(t, "h4", "NotAMember")
	})

	f.step("the removed server goes on without an etcd, and has a tombstone", func(t *testing.T) {
		h := f.Host("h4")
		f.tombstone("h4")
		f.Wait("its etcd has ended", func(context.Context) error {
			conn, err := net.DialTimeout("tcp", h.Address.String()+":2379", time.Second)
			if err == nil {
				conn.Close()
				return errStill
			}
			return nil
		})
		if !h.Running() {
			t.Error("it has ended")
		}
		f.untilBuried("h4")
	})

	f.step("its next start rejoins as another member", func(t *testing.T) {
		h := f.Host("h4")
		f.Start(h)
		f.WaitVoting(h)
		if now := f.member(t, "h4"); now == before {
			t.Errorf("it has its old name %s", now)
		}
		if moved, _ := filepath.Glob(h.Datastore() + "-backup-*"); len(moved) != 1 {
			t.Errorf("datastores moved away: %v", moved)
		}
		f.untilMembers(t, "h1", "h1", "h2", "h3", "h4")
		f.until(t, "what the removal left is there still", "h4", func(n *core.Node) bool {
			return n.Annotations[saysRemoved] == before && n.Annotations[saysName] == f.member(t, "h4")
		})
	})

	f.step("with a stale removed-node-name a request vanishes", func(t *testing.T) {
		f.annotate(t, "h4", map[string]any{askRemove: "true", saysRemoved: before})
		f.until(t, "it vanishes", "h4", func(n *core.Node) bool {
			_, removed := n.Annotations[saysRemoved]
			_, asked := n.Annotations[askRemove]
			return !asked && !removed
		})
		f.untilMembers(t, "h1", "h1", "h2", "h3", "h4")
	})

	f.step("no match counts as success", func(t *testing.T) {
		// As long as the server runs it corrects its Node.
		f.Stop(f.Host("h4"))
		f.annotate(t, "h4", map[string]any{askRemove: "true", saysAddress: "10.9.8.7"})
		f.until(t, "it is told", "h4", func(n *core.Node) bool {
			_, name := n.Annotations[saysName]
			_, address := n.Annotations[saysAddress]
			return n.Annotations[saysRemoved] == f.member(t, "h4") && !name && !address
		})
		f.untilMembers(t, "h1", "h1", "h2", "h3", "h4")
	})

	f.step("deleting the Node removes the member", func(t *testing.T) {
		f.annotate(t, "h4", map[string]any{
			askRemove: nil, saysRemoved: nil, saysName: f.member(t, "h4"), saysAddress: f.Host("h4").Address.String(),
		})
		f.Wait("the Node is deleted", func(ctx context.Context) error { return f.DeleteNode(ctx, "h4") })
		f.untilMembers(t, "h1", "h1", "h2", "h3")
		f.Wait("it is gone", func(ctx context.Context) error {
			if _, err := f.Node(ctx, "h4"); err == nil || !strings.Contains(err.Error(), "not found") {
				return errStill
			}
			return nil
		})
	})

	f.step("removed while it was down, and with nowhere to join", func(t *testing.T) {
		if !f.Double {
			t.Skip("SKIPPED: whether K3s leaves a tombstone then is chance")
		}
		h := f.Host("h4")
		f.Configure(h, "cluster-init: true\ndisable-apiserver: true\n") // and no server
		f.Start(h)                                                      // it learns from the others that it was removed
		f.untilBuried("h4")
		f.Start(h)
		f.WaitExit(h)
		f.WaitLog(h, "--server is empty")
		// What its owner is told to do, without naming a server: a cluster of its own.
		must(t, os.Rename(h.Datastore(), h.Datastore()+".aside"))
		f.Start(h)
		f.WaitVoting(h)
		f.untilMembers(t, "h4", "h4")
		f.untilMembers(t, "h1", "h1", "h2", "h3")
	})
}
