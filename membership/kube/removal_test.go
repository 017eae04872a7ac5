package kube_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/apiserver"
	"suffrage/membership"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/kubetest"
)

// server is the Node of a K3s server whose etcd member has the name given.
func server(host, member, address string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"Node","metadata":{"name":%q,"labels":{"node-role.kubernetes.io/etcd":"true"},
		"annotations":{"etcd.k3s.cattle.io/node-name":%q,"etcd.k3s.cattle.io/node-address":%q}}}`, host, member, address)
}

func patch(annotations map[string]any) string {
	b, _ := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
	return string(b)
}

// K3s writes the Node while the request is checked. The request is repeated at once, but only under the Lease.
func TestRemovalAfterAConflict(t *testing.T) {
	t.Parallel()
	const user = "system:serviceaccount:suffrage:suffrage"
	s := kubetest.New(t, user)
	forK3s(t, s)
	s.Create(t, nodes, server("h3", "h3-0a1b2c3d", "10.0.0.3"))
	n, err := kube.New(s.Config(user))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	until(t, func() error { _, err := n.Removals(patient(t)); return err })

	lost := errors.New("the Lease was lost")
	for i, tt := range []struct {
		conflicts int
		then      error
		requested bool
	}{{1, lost, false}, {100, nil, false}, {2, nil, true}} {
		checks := 0
		q := &kube.Requester{Nodes: n, Term: 7,
			Check: func(context.Context) error {
				if checks++; checks > tt.conflicts {
					return tt.then
				}
				s.Patch(t, nodes+"/h3", patch(map[string]any{"example.com/written": fmt.Sprint(i, checks)}))
				return nil
			},
			Members: func(context.Context) ([]membership.Member, error) {
				return []membership.Member{{ID: "ab", Name: "h3-0a1b2c3d", PeerURLs: []string{"https://10.0.0.3:2380"}}}, nil
			}}
		err := q.Request(patient(t), 7, membership.Removal{Host: "h3", Member: "ab", Operation: "op1"})
		all, unread := n.Removals(patient(t))
		if unread != nil || (err == nil) != tt.requested || (len(all) == 1) != tt.requested || tt.then != nil && !errors.Is(err, tt.then) {
			t.Errorf("%+v: %v; the Nodes have %+v (%v)", tt, err, all, unread)
		}
	}
}

// K3s is asked for a removal on its Node, under the rules of deploy/kubernetes-k3s:
// what it would take for something else is found before, and nothing of a request
// is left behind.
func TestRemovals(t *testing.T) {
	t.Parallel()
	const user = "system:serviceaccount:suffrage:suffrage"
	s := kubetest.New(t, user)
	forK3s(t, s)
	s.Create(t, nodes, server("h3", "h3-0a1b2c3d", "10.0.0.3"))
	n, err := kube.New(s.Config(user))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	until(t, func() error { _, err := n.Removals(patient(t)); return err })

	var beside membership.Member
	on := "h3"
	lost := errors.New("the Lease was lost")
	checks, check := 0, error(nil)
	q := &kube.Requester{Nodes: n, Term: 7,
		Check: func(context.Context) error { checks++; return check },
		Members: func(context.Context) ([]membership.Member, error) {
			return []membership.Member{{ID: "ab", Name: "h3-0a1b2c3d", Host: on, PeerURLs: []string{"https://10.0.0.3:2380"}, Responding: true, Leader: beside.Leader}, beside}, nil
		}}
	r := membership.Removal{Host: "h3", Member: "ab", Operation: "op1", At: time.Now().Truncate(time.Second)}
	ask := func(r membership.Removal) error { return q.Request(patient(t), 7, r) }
	annotations := func() map[string]string {
		var node struct {
			Metadata struct{ Annotations map[string]string }
		}
		if err := json.Unmarshal(s.Get(t, nodes+"/h3"), &node); err != nil {
			t.Fatal(err)
		}
		return node.Metadata.Annotations
	}
	none := func(why string) {
		t.Helper()
		if a := annotations(); a["etcd.k3s.cattle.io/remove"] != "" || a["suffrage.io/removal"] != "" {
			t.Errorf("%s: the Node says %v", why, a)
		}
	}

	for _, tt := range []struct {
		why    string
		before map[string]any
		after  map[string]any
		r      membership.Removal
		want   string
	}{
		{"the member's name is another since it joined again", map[string]any{"etcd.k3s.cattle.io/node-name": "h3-ffffffff"}, map[string]any{"etcd.k3s.cattle.io/node-name": "h3-0a1b2c3d"}, r, "would remove nothing and call it done"},
		{"K3s removed it and has not told yet", map[string]any{"etcd.k3s.cattle.io/node-name": nil}, map[string]any{"etcd.k3s.cattle.io/node-name": "h3-0a1b2c3d"}, r, `names the member ""`},
		{"the address is the VPN's", map[string]any{"etcd.k3s.cattle.io/node-address": "100.64.0.3"}, map[string]any{"etcd.k3s.cattle.io/node-address": "10.0.0.3"}, r, "look at node-ip"},
		{"a member that is not listed", nil, nil, membership.Removal{Host: "h3", Member: "cd", Operation: "op1"}, "member cd is not listed"},
		{"a Node that is not there", nil, nil, membership.Removal{Host: "h9", Member: "ab", Operation: "op1"}, "no such Node: h9"},
		{"one that is only announced", nil, nil, membership.Removal{Host: "h3", Member: "ab", Operation: "op1", Held: true}, "none can be announced"},
	} {
		if tt.before != nil {
			s.Patch(t, nodes+"/h3", patch(tt.before))
		}
		if err := ask(tt.r); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.why, err, tt.want)
		}
		none(tt.why)
		if tt.after != nil {
			s.Patch(t, nodes+"/h3", patch(tt.after))
		}
	}
	// K3s would do it.
	for want, now := range map[string]membership.Member{
		"voter h2 would stay and does not answer": {ID: "cd", Name: "h2", Leader: "cd", Error: "no answer in time"},
		"it leads etcd": {ID: "cd", Name: "h2", Leader: "ab", Responding: true},
	} {
		beside = now
		if err := ask(r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
		none(want)
	}
	beside = membership.Member{ID: "cd", Name: "h2", Leader: "cd", Responding: true}
	if err := q.Request(patient(t), 6, r); err == nil || checks > 0 {
		t.Errorf("with another term: %v; the Lease was asked %d times before anything was to be written", err, checks)
	}
	if check = lost; !errors.Is(ask(r), lost) {
		t.Error("it asked without the Lease")
	}
	none("without the Lease")

	// What an earlier removal left would make this one vanish.
	check = nil
	s.Patch(t, nodes+"/h3", patch(map[string]any{"etcd.k3s.cattle.io/removed-node-name": "h3-0a1b2c3d"}))
	if err := errors.Join(ask(r), ask(r)); err != nil { // twice is once
		t.Fatal(err)
	}
	if a := annotations(); a["etcd.k3s.cattle.io/remove"] != "true" || a["etcd.k3s.cattle.io/removed-node-name"] != "" {
		t.Errorf("asked: the Node says %v", a)
	}
	all, err := n.Removals(patient(t))
	if err != nil || len(all) != 1 || !all[0].At.Equal(r.At) || all[0].Host != "h3" || all[0].Member != "ab" || all[0].Operation != "op1" || all[0].Refused != "" {
		t.Errorf("%+v, %v", all, err)
	}
	other := r
	other.Operation = "op2"
	if err := ask(other); err == nil || !strings.Contains(err.Error(), "suffrage operations withdraw h3") {
		t.Errorf("another operation's: %v", err)
	}
	if err := q.Withdraw(patient(t), "h3", "op2"); err == nil {
		t.Error("another operation took it back")
	}
	check = lost
	if err := q.Withdraw(patient(t), "h3", "op1"); !errors.Is(err, lost) || annotations()["etcd.k3s.cattle.io/remove"] != "true" {
		t.Errorf("without the Lease it was taken back: %v", err)
	}
	check = nil
	if err := errors.Join(q.Withdraw(patient(t), "h3", "op1"), q.Withdraw(patient(t), "h3", "op1"), q.Withdraw(patient(t), "h9", "op1")); err != nil {
		t.Error(err)
	}
	none("taken back")

	// Somebody else's, such as a restored snapshot's, is of no operation, and none once K3s
	// has done it. Suffrage's own is done, or refused, by what K3s leaves on the Node.
	const ours = `{"member":"ab","operation":"op1","term":7}`
	for _, tt := range []struct {
		why, want string
		a         map[string]any
	}{
		{"by hand", "h3//.", map[string]any{"etcd.k3s.cattle.io/remove": "true"}},
		{"left on a host that is no server now: K3s acts on it once one starts there", "h3//.", map[string]any{"etcd.k3s.cattle.io/remove": "true", "etcd.k3s.cattle.io/node-name": nil}},
		{"done by hand", "", map[string]any{"etcd.k3s.cattle.io/remove": "true", "etcd.k3s.cattle.io/removed-node-name": "h3-0a1b2c3d", "etcd.k3s.cattle.io/node-name": nil}},
		{"done", "h3/op1/.", map[string]any{"suffrage.io/removal": ours, "etcd.k3s.cattle.io/removed-node-name": "h3-0a1b2c3d", "etcd.k3s.cattle.io/node-name": nil}},
		{"done by K3s before 1.32.10, which leaves the request", "h3/op1/.", map[string]any{"suffrage.io/removal": ours, "etcd.k3s.cattle.io/remove": "true", "etcd.k3s.cattle.io/removed-node-name": "h3-0a1b2c3d", "etcd.k3s.cattle.io/node-name": nil}},
		{"done, and the server names itself again", "h3/op1/.", map[string]any{"suffrage.io/removal": ours, "etcd.k3s.cattle.io/removed-node-name": "h3-0a1b2c3d"}},
		{"taken away", "h3/op1/the annotation etcd.k3s.cattle.io/remove is gone and K3s has removed no member", map[string]any{"suffrage.io/removal": ours}},
		{"nonsense", "h3//annotation suffrage.io/removal of Node h3 cannot be read", map[string]any{"suffrage.io/removal": "\n{"}},
	} {
		s.Patch(t, nodes+"/h3", patch(tt.a))
		got := ""
		all, err := n.Removals(patient(t))
		for _, r := range all {
			got += r.Host + "/" + r.Operation + "/" + r.Refused + "."
		}
		if err != nil || !strings.HasPrefix(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: got %q (%v), want %q", tt.why, got, err, tt.want)
		}
		clear := map[string]any{"etcd.k3s.cattle.io/node-name": "h3-0a1b2c3d"}
		for _, k := range []string{"etcd.k3s.cattle.io/remove", "etcd.k3s.cattle.io/removed-node-name", "suffrage.io/removal"} {
			clear[k] = nil
		}
		s.Patch(t, nodes+"/h3", patch(clear))
	}
}

// What K3s leaves on the Node of a server goes with its vote. Where it keeps the vote, it
// stays.
func TestLeavingNode(t *testing.T) {
	t.Parallel()
	const user = "system:serviceaccount:suffrage:suffrage"
	s := kubetest.New(t, user)
	s.Create(t, nodes, server("h3", "h3-0a1b2c3d", "10.0.0.3"))
	s.Patch(t, nodes+"/h3", `{"metadata":{"labels":{"node-role.kubernetes.io/control-plane":"true","node-role.kubernetes.io/master":"true"},"annotations":{
		"k3s.io/encryption-config-hash":"start-1","etcd.k3s.cattle.io/remove":"true","suffrage.io/removal":"{\"member\":\"ab\",\"operation\":\"op1\",\"term\":7}"}}}`)
	forK3s(t, s)
	n := connectAs(t, s, user)
	members := []membership.Member{{ID: "ab", Host: "h3"}}
	q := &kube.Requester{Nodes: n, Term: 7, Check: func(context.Context) error { return nil },
		Members: func(context.Context) ([]membership.Member, error) { return members, nil }}
	said := func() string {
		var node struct {
			Metadata struct{ Labels, Annotations map[string]string }
		}
		if err := json.Unmarshal(s.Get(t, nodes+"/h3"), &node); err != nil {
			t.Fatal(err)
		}
		out := ""
		for _, k := range []string{"node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master", "node-role.kubernetes.io/etcd", "k3s.io/encryption-config-hash", "etcd.k3s.cattle.io/remove", "etcd.k3s.cattle.io/removed-node-name"} {
			if node.Metadata.Labels[k]+node.Metadata.Annotations[k] != "" {
				out += k[strings.Index(k, "/")+1:] + " "
			}
		}
		return out
	}
	until(t, func() error { // the server learns of the rules by a watch
		s.Patch(t, nodes+"/h3", `{"metadata":{"labels":{"node-role.kubernetes.io/worker":"true"}}}`)
		if code, text := s.PatchAs(t, user, nodes+"/h3", `{"metadata":{"labels":{"node-role.kubernetes.io/worker":null}}}`); code != 422 {
			return fmt.Errorf("it takes another label away: %d %s", code, text)
		}
		return nil
	})
	if err := q.Demote(patient(t), "h3"); err != nil || said() != "etcd remove " {
		t.Errorf("an etcd-only server: %v, and the Node has %q", err, said())
	}
	const ours = `"suffrage.io/removal":"{\"member\":\"ab\",\"operation\":\"op3\",\"term\":7}"`
	for _, tt := range []struct {
		why       string
		listed    bool
		operation string
		before    string
		want      string
	}{
		{"it keeps its vote", true, "op1", "", "control-plane master etcd encryption-config-hash "},
		{"it is removed, and another operation's request was left", false, "op2", `{"etcd.k3s.cattle.io/remove":"true"}`, ""},
		{"K3s told the removed name", false, "op3", `{"etcd.k3s.cattle.io/removed-node-name":"h3-0a1b2c3d",` + ours + `}`, "removed-node-name "},
		{"K3s before 1.32.10 leaves the request", false, "op3", `{"etcd.k3s.cattle.io/remove":"true","etcd.k3s.cattle.io/node-name":null,` + ours + `}`, "removed-node-name "},
	} {
		s.Patch(t, nodes+"/h3", `{"metadata":{"annotations":{"k3s.io/encryption-config-hash":"start-1"},
			"labels":{"node-role.kubernetes.io/control-plane":"true","node-role.kubernetes.io/master":"true","node-role.kubernetes.io/etcd":"true"}}}`)
		if tt.before != "" {
			s.Patch(t, nodes+"/h3", `{"metadata":{"annotations":`+tt.before+`}}`)
		}
		if members = members[:0]; tt.listed {
			members = append(members, membership.Member{ID: "ab", Host: "h3"})
		}
		if err := q.Withdraw(patient(t), "h3", tt.operation); err != nil {
			t.Errorf("%s: %v", tt.why, err)
		}
		if got := said(); got != tt.want {
			t.Errorf("%s: the Node has %q, want %q", tt.why, got, tt.want)
		}
	}
}

// A restore brings back the Nodes of all old servers. h2 joins again meanwhile, and is not on the host list yet.
func TestLostServersLoseTheirRoles(t *testing.T) {
	t.Parallel()
	const user = "system:serviceaccount:suffrage:suffrage"
	s := kubetest.New(t, user)
	for _, host := range []string{"h1", "h2", "h3"} {
		s.Create(t, nodes, server(host, host+"-0a1b2c3d", "10.0.0."+host[1:]))
		s.Patch(t, nodes+"/"+host, `{"metadata":{"labels":{"node-role.kubernetes.io/control-plane":"true"}}}`)
	}
	forK3s(t, s)
	n := connectAs(t, s, user)
	members, looks := []membership.Member{{Host: "h1", Name: "h1-ffffffff"}, {Name: "h2-0a1b2c3d"}}, 0
	demoted, err := n.DemoteLost(patient(t), func(context.Context) ([]membership.Member, error) {
		looks++
		return members[:min(looks, 2)], nil
	})
	if err != nil || fmt.Sprint(demoted) != "[{h3 []}]" {
		t.Errorf("it demotes %v: %v", demoted, err)
	}
	for host, isServer := range map[string]bool{"h1": true, "h2": true, "h3": false} {
		member, err := n.Member(patient(t), host)
		hasRoles := strings.Contains(string(s.Get(t, nodes+"/"+host)), `"node-role.kubernetes.io/`)
		if err != nil || hasRoles != isServer || (member != "") != isServer {
			t.Errorf("%s has roles: %t, and the member %q: %v", host, hasRoles, member, err)
		}
	}
}

func TestDeniedDemotionIsReported(t *testing.T) {
	t.Parallel()
	const user, rbac = "reader", "/apis/rbac.authorization.k8s.io/v1/"
	s := kubetest.New(t, user)
	s.Create(t, nodes, server("h3", "h3-0a1b2c3d", "10.0.0.3"))
	s.Create(t, rbac+"clusterroles", `{"metadata":{"name":"reader"},"rules":[{"apiGroups":[""],"resources":["nodes"],"verbs":["get","list"]}]}`)
	s.Create(t, rbac+"clusterrolebindings", `{"metadata":{"name":"reader"},"subjects":[{"kind":"User","name":"reader"}],"roleRef":{"kind":"ClusterRole","name":"reader"}}`)
	demoted, err := connectAs(t, s, user).DemoteLost(patient(t), func(context.Context) ([]membership.Member, error) { return nil, nil })
	if want := "[{h3 [node-role.kubernetes.io/etcd]}]"; err != nil || fmt.Sprint(demoted) != want {
		t.Errorf("it reports %v, want %s: %v", demoted, want, err)
	}
}

// connectAs returns a user's client, as soon as that user may list Nodes.
func connectAs(t *testing.T, s *kubetest.Server, user string) *kube.Nodes {
	t.Helper()
	n, err := kube.New(s.Config(user))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	until(t, func() error { _, err := n.Removals(patient(t)); return err })
	return n
}

// A request that was on its way while somebody else wrote to the Node is not done.
func TestRemovalThatIsLate(t *testing.T) {
	t.Parallel()
	s := kubetest.New(t)
	s.Create(t, nodes, server("h3", "h3-0a1b2c3d", "10.0.0.3"))
	n, err := kube.New(s.Config(kubetest.Admin))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	taken := false
	q := &kube.Requester{Nodes: n, Term: 7,
		Check: func(context.Context) error { // another holder writes, right after this one has asked the Lease
			if taken {
				return errors.New("the Lease was lost")
			}
			taken = true
			s.Patch(t, nodes+"/h3", patch(map[string]any{"example.com/x": "y"}))
			return nil
		},
		Members: func(context.Context) ([]membership.Member, error) {
			return []membership.Member{{ID: "ab", Name: "h3-0a1b2c3d", PeerURLs: []string{"https://10.0.0.3:2380"}}}, nil
		}}
	err = q.Request(patient(t), 7, membership.Removal{Host: "h3", Member: "ab", Operation: "op1"})
	if all, _ := n.Removals(patient(t)); err == nil || len(all) > 0 {
		t.Errorf("%v, and %+v is asked for", err, all)
	}
}

// forK3s applies the rules of deploy/kubernetes-k3s, as suffrage init does.
func forK3s(t *testing.T, s *kubetest.Server) {
	t.Helper()
	rules, err := deploy.K3s()
	if err == nil {
		err = apiserver.Apply(patient(t), s.Config(kubetest.Admin), rules)
	}
	if err != nil {
		t.Fatal(err)
	}
}
