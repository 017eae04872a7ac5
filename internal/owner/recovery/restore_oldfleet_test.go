package recovery

import (
	"net/netip"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/owner/backupfile"
	"suffrage/snapshots"
)

// The host of the restore has 127.0.0.1. No old voter may ask a rehearsal on another machine.
func TestWhichFreshHostIsAskedForItsProof(t *testing.T) {
	for name, c := range map[string]struct {
		k3sUnit, oldAddress string
		want                bool
	}{
		"K3s, at an old address":      {"k3s.service", "127.0.0.1", true},
		"K3s, at another address":     {"k3s.service", "127.0.0.2", false},
		"own etcd, at an old address": {"", "127.0.0.1", false},
	} {
		f := &lostFleet{t: t}
		r := f.restorer(f.newHost(""), "")
		r.state.K3sUnit = c.k3sUnit
		r.planUnsignedReplacement([]identity.RosterHost{{Name: "h1", Address: netip.MustParseAddr(c.oldAddress)}})
		if r.warnsOfProof != c.want {
			t.Errorf("%s: it is asked: %t, want %t", name, r.warnsOfProof, c.want)
		}
		if former := r.state.Former; former == nil || len(former.Hosts) != 1 || former.Replacement.Signature != nil {
			t.Errorf("%s: got %+v, want an unsigned proof for a host that joins", name, former)
		}
	}
}

func TestAPlainSnapshotNamesItsHosts(t *testing.T) {
	ca, caErr := identity.NewAuthority(t.TempDir())
	key, keyErr := identity.GenerateKey()
	must(t, caErr, keyErr)
	h2 := identity.RosterHost{Name: "h2", Address: netip.MustParseAddr("192.0.2.2"), Port: 7400, Fingerprint: key.Fingerprint()}
	list, err := ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{h2}})
	must(t, err)
	raw, rawErr := (&corev1.ConfigMap{Data: map[string]string{"hosts.signed": string(list.Text())}}).Marshal()
	object, objectErr := (&runtime.Unknown{Raw: raw}).Marshal()
	must(t, rawErr, objectErr)

	const configMap = "/registry/configmaps/suffrage/suffrage-authority"
	for name, c := range map[string]struct {
		isK3s      bool
		key, value string
		want       int
	}{
		"Suffrage's etcd":         {false, "/suffrage/authority", string(list.Text()), 1},
		"K3s":                     {true, configMap, "k8s\x00" + string(object), 1},
		"a longer name":           {true, configMap + "-copy", "k8s\x00" + string(object), 0},
		"an encrypted ConfigMap":  {true, configMap, "k8s:enc:aescbc:v1:key:…", 0},
		"a cluster without fleet": {false, "/other", "", 0},
		"a damaged list":          {false, "/suffrage/authority", "x\n{", 0},
	} {
		dir := filepath.Join(t.TempDir(), "etcd")
		must(t, member.Create(dir, "h1", map[string]string{"h1": "http://127.0.0.1:1"}, "old"))
		putKey(t, dir, c.key, c.value)
		origin := backupfile.Restorable{Origin: snapshots.Origin{K3s: c.isK3s}}

		hosts := readOldHosts(t.Context(), origin, filepath.Join(dir, "member", "snap", "db"))
		if len(hosts) != c.want || c.want > 0 && hosts[0].Fingerprint != h2.Fingerprint {
			t.Errorf("%s: got %v, want %d hosts", name, hosts, c.want)
		}
	}
}
