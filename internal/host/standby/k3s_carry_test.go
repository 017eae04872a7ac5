package standby

import (
	"context"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"suffrage/fitness"
)

func TestCompareWithServers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.Others = []netip.Addr{netip.MustParseAddr("10.0.0.1")}
	r.Must(r.Units.Reload(t.Context()))
	factsWith := func(config string) fitness.Facts {
		r.Put(r.K3sConfigFile(), config)
		r.Must(os.MkdirAll(r.underRoot(r.Datastore+"/member/wal"), 0o700))
		defer os.RemoveAll(r.underRoot(r.Datastore))
		settings, err := r.K3sServerSettings(t.Context())
		r.Must(err)
		bundle, err := r.K3sBundle(t.Context())
		r.Must(err)
		return fitness.Facts{Server: &fitness.ServerFacts{}, K3sSettings: settings.ClusterWide(), K3sCarry: bundle.Facts()}
	}
	const usual = "cluster-cidr: 10.60.0.0/16\ndisable: traefik\n"
	r.k3sKnows("newer")
	for _, tt := range []struct {
		why, h1, h2, own string
		want             State // of the last check
		found            string
	}{
		{"equal settings", usual, usual, usual, OK, "settings of the servers h1, h2"},
		{"it lacks them", usual, usual + "token: hunter2", "", OK, "from the servers: cluster-cidr, disable, token"},
		{"the servers disagree", usual, "disable: traefik", usual, Wrong, "disagree on: cluster-cidr (h1 and h2)"},
		{"the servers' own keys", "etcd-snapshot-dir: /mnt\nnode-taint: a:NoExecute\nselinux: true", "etcd-snapshot-dir: /srv", "selinux: true",
			Warning, "would not get these settings of the servers: etcd-snapshot-dir (h1, h2), node-taint=a (h1)"},
		{"a key of a newer K3s", "newer: 1", "", "", Warning, "would not get these settings of the servers: newer (h1)"},
		{"a misspelt key", "kublet-arg: a", "", "", Warning, "kublet-arg is set on h1, but this host's K3s has no such setting"},
	} {
		h1, h2 := factsWith(tt.h1), factsWith(tt.h2)
		r.Put(r.K3sConfigFile(), tt.own)
		r.Servers = func(context.Context) map[string]fitness.Facts { return map[string]fitness.Facts{"h1": h1, "h2": h2} }
		all := r.CompareWithServers(t.Context())
		if got := all[len(all)-1]; got.State != tt.want || !strings.HasSuffix(got.Found, tt.found) || Ready(all) != (tt.want != Wrong) {
			t.Errorf("%s: %v", tt.why, all)
		}
	}

	server := factsWith(usual)
	r.Put(r.K3sConfigFile(), "")
	for unanswered, want := range map[int]State{2: OK, 1000: Unknown} {
		r.Servers = func(context.Context) map[string]fitness.Facts {
			if unanswered--; unanswered >= 0 {
				return nil
			}
			return map[string]fitness.Facts{"h1": server}
		}
		synctest.Test(t, func(t *testing.T) {
			if got := r.CompareWithServers(t.Context()); len(got) != 1 || got[0].State != want {
				t.Errorf("silent servers: %v, want %s", got, want)
			}
		})
	}

	// Without evidence the host is not ready. Exception: the check does not apply.
	failed := []fitness.ProbeStatus{{Name: "k3s", Error: "config.yaml: line 3"}}
	unread, stale := fitness.Facts{Server: server.Server, Probes: failed}, server
	stale.Probes = failed
	for _, tt := range []struct {
		why     string
		servers map[string]fitness.Facts
		want    State
	}{
		{"the server cannot read its settings", map[string]fitness.Facts{"h1": unread}, Unknown},
		{"its agent reports none", map[string]fitness.Facts{"h1": {Server: server.Server}}, Unknown},
		{"its agent reports only a part", map[string]fitness.Facts{"h1": {Server: server.Server, K3sSettings: server.K3sSettings}}, Unknown},
		{"another server can", map[string]fitness.Facts{"h1": unread, "h2": server}, Warning},
		{"it knows its earlier ones", map[string]fitness.Facts{"h1": stale}, Warning},
		{"this host is a server", nil, Skipped},
	} {
		r.Servers = func(context.Context) map[string]fitness.Facts { return tt.servers }
		if tt.want == Skipped {
			r.Must(os.MkdirAll(r.underRoot(r.Datastore+"/member/wal"), 0o700))
		}
		synctest.Test(t, func(t *testing.T) {
			all := r.CompareWithServers(t.Context())
			if got := all[len(all)-1]; got.State != tt.want || !strings.HasPrefix(got.Found, "not checked: ") || Ready(all) != (tt.want != Unknown) {
				t.Errorf("%s: %v", tt.why, all)
			}
		})
	}
}
