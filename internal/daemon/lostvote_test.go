package daemon

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/daemon/page/pagetest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/lease"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// writeKubeconfig writes one whose token has these claims, and returns its path.
func writeKubeconfig(t *testing.T, account, private string) string {
	claims := fmt.Appendf(nil, `{"sub":"system:serviceaccount:suffrage:%s","exp":4102444800,"kubernetes.io":%s}`, account, private)
	path, text := filepath.Join(t.TempDir(), "kubeconfig"), `current-context: k3s
clusters: [{name: k3s, cluster: {server: "https://127.0.0.1:1"}}]
contexts: [{name: k3s, context: {cluster: k3s, user: host}}]
users: [{name: host, user: {token: a.%s.b}}]
`
	if err := os.WriteFile(path, fmt.Appendf(nil, text, base64.RawURLEncoding.EncodeToString(claims)), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFormerServerLeavesTheElectionWhenItsSwapEnds(t *testing.T) {
	const bound = `{"secret":{"name":"h1"}}`
	swap, err := json.Marshal(pagetest.Fleet{Slow: "h3", Open: true}.Look(time.Now()).Inputs.Open)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name, account, private string
		fenced                 bool
		journal                []byte
		leaves                 bool
	}{
		{"a server", apiserver.ServerAccount, bound, false, nil, false},
		{"an outgoing server", apiserver.ServerAccount, bound, true, swap, false},
		{"a former server", apiserver.ServerAccount, bound, true, nil, true},
		{"a former server with a standby's token", apiserver.StandbyAccount, bound, true, swap, true},
		{"a standby with the owner's token", apiserver.ServerAccount, "{}", true, nil, false},
	} {
		s := settings.Default()
		s.Data, s.Kubernetes.Kubeconfig = t.TempDir(), writeKubeconfig(t, tc.account, tc.private)
		if tc.fenced {
			if err := os.WriteFile(filepath.Join(s.Data, "fence.json"), []byte("{}"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		store := seenLease{seen: lease.Seen{Version: "9", Record: lease.Record{Journal: tc.journal}}}
		f := &fleet.Client{Settings: s, Nodes: &kube.Nodes{}, Lease: etcd.Lease{Store: store}}
		if open, err := f.OpenOperation(t.Context()); err != nil || (open != nil) != (tc.journal != nil) {
			t.Fatalf("%s: the open operation is %v: %v", tc.name, open, err)
		}
		if leaves := newCandidacy(f, nil).isStandby(t.Context()); leaves != tc.leaves {
			t.Errorf("%s leaves the election: %t", tc.name, leaves)
		}
	}
}

// seenLease is a store that answers with one record.
type seenLease struct {
	lease.Store
	seen lease.Seen
}

func (l seenLease) Get(context.Context) (lease.Seen, error) { return l.seen, nil }
