package firewall

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
)

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}

func TestServersThatHaveNotJoinedKeepEtcd(t *testing.T) {
	var down atomic.Bool
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.Error(w, "no quorum", http.StatusServiceUnavailable)
			return
		}
		byRole := map[string]string{"node-role.kubernetes.io/etcd": "10.0.0.2", "node-role.kubernetes.io/control-plane": "10.0.0.3"}
		fmt.Fprintf(w, `{"items": [{"status": {"addresses": [{"type": "Hostname", "address": "h"}, {"type": "InternalIP", "address": %q}]}}]}`,
			byRole[r.URL.Query().Get("labelSelector")])
	}))
	defer api.Close()
	endpoint := membertest.New(t, membertest.Options{Size: 1}).Endpoints()[0]
	member, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	s, _, roster, err := settings.LoadHost(writeHost(t, "flavour: k3s\nk3s: {data_dir: DIR/k3s, config_dir: DIR/config.yaml.d}\n"+
		"kubernetes: {kubeconfig: DIR/kubeconfig}"))
	if err != nil {
		t.Fatal(err)
	}
	s.Etcd.Endpoints, s.Etcd.CA, s.Etcd.Cert, s.Etcd.Key = []string{endpoint}, "", "", ""
	kubeconfig := fmt.Appendf(nil, `{current-context: c, contexts: [{name: c, context: {cluster: c}}],
		clusters: [{name: c, cluster: {server: %q}}]}`, api.URL)
	if err := os.WriteFile(filepath.Join(s.Dir, "kubeconfig"), kubeconfig, 0o600); err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		down bool
		from string
	}{
		{false, "10.0.0.1, 10.0.0.2, 10.0.0.3, " + member.Hostname()},
		{true, "10.0.0.1, " + member.Hostname()},
	} {
		down.Store(tt.down)
		servers, err := findServers(t.Context(), s)
		if (err != nil) != tt.down {
			t.Fatalf("%v: %v", tt, err)
		}
		rules, err := listRules(s, roster, Guests{Hosts: servers}, !tt.down, func() (uint16, error) { return 6443, nil })
		if err != nil {
			t.Fatal(err)
		}
		for _, port := range []uint16{2379, 2380} {
			r := rules[slices.IndexFunc(rules, func(r Rule) bool { return r.Port == port })]
			if joinNetworks(r.From) != tt.from || r.DropOthers == tt.down {
				t.Errorf("%v: %+v", tt, r)
			}
		}
		var script strings.Builder
		writeUfw(&script, rules)
		if deletes := strings.Contains(script.String(), "delete_unwanted allow"); deletes == tt.down {
			t.Errorf("%v: the script for ufw deletes earlier allow rules: %t", tt, deletes)
		}
	}
}
