package localk3s

import (
	"net/netip"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/owner/machine/machinetest"
)

// finderWith is a host with these services and files.
func finderWith(t *testing.T, commands, files map[string]string) Finder {
	t.Helper()
	return Finder{Systemd: machinetest.Services{Commands: commands}, Root: machinetest.RootWith(t, files)}
}

const memberNameFile = "/var/lib/rancher/k3s/server/db/etcd/name"

func TestFindK3s(t *testing.T) {
	for _, tt := range []struct{ unit, command, want, refused string }{
		{"k3s.service", "/usr/local/bin/k3s server", "server k3s.service k3s-agent.service", ""},
		{"k3s-agent.service", "/usr/local/bin/k3s agent", "agent k3s.service k3s-agent.service", ""},
		{"k3s-node.service", "/usr/local/bin/k3s agent --server https://10.0.0.1:6443", "agent k3s.service k3s-node.service", ""},
		{"k3s.service", "/usr/local/bin/k3s agent", "agent k3s-server.service k3s.service", ""},
		{"k3s-server.service", "/usr/bin/k3s server $OPTS", "server k3s-server.service k3s-agent.service", ""},
		{"cluster.service", "/opt/bin/k3s $ARGS", "server cluster.service k3s-agent.service", "--disable-etcd"},
		{"k3s.service", "/opt/start.sh", "server k3s.service k3s-agent.service", "without a shell or script"},
		{"k3s-backup.service", "/usr/local/bin/k3s etcd-snapshot save", "", ""},
	} {
		k, err := finderWith(t, map[string]string{tt.unit: tt.command, "a.service": "/usr/bin/minio server"},
			map[string]string{memberNameFile: "h1-5e1f0a2b", "/etc/default/cluster": "ARGS=server --disable-etcd"}).Find(t.Context())
		got, refused := "", ""
		if k != nil {
			got = k.Role + " " + k.ServerUnit + " " + k.Dirs.AgentUnit
		}
		if k != nil && k.Fault != nil {
			refused = k.Fault.Error()
		}
		if err != nil || got != tt.want || !strings.Contains(refused, tt.refused) || (refused == "") != (tt.refused == "") {
			t.Errorf("%+v: %q, refused %q, %v", tt, got, refused, err)
		}
	}
}

func TestNameFileAloneIsNoEtcd(t *testing.T) {
	const db = "/var/lib/rancher/k3s/server/db/"
	for _, tt := range []struct {
		flags, file  string
		etcd, sqlite bool
	}{
		{"", db + "state.db", false, true},
		{" --datastore-endpoint https://127.0.0.1:2379", "/none", false, false},
		{" --datastore-endpoint https://127.0.0.1:2379", db + "etcd/member/wal/0.wal", true, false},
		{" --server https://10.0.0.1:6443", "/none", true, false}, // it is joining
	} {
		k, err := finderWith(t, map[string]string{"k3s.service": "k3s server" + tt.flags}, map[string]string{memberNameFile: "h1-5e1f0a2b", tt.file: ""}).Find(t.Context())
		if err != nil || k.RunsEtcd != tt.etcd || k.SQLite != tt.sqlite {
			t.Errorf("%+v: %+v, %v", tt, k, err)
		}
	}
}

// Each of K3s's other servers gets a line, until it has joined.
func TestK3sMissing(t *testing.T) {
	k := &Installation{Address: netip.MustParseAddr("10.0.0.1"), OtherServers: []string{"10.0.0.2", "10.0.0.3"}}
	l := &identity.List{Hosts: []identity.RosterHost{{Name: "h1", Address: k.Address}}}
	if n := k.CountMissing(l); n != 2 {
		t.Errorf("%d are missing, want 2", n)
	}
	l.Hosts = append(l.Hosts, identity.RosterHost{Name: "h3", Address: netip.MustParseAddr("10.0.0.3")})
	if n := k.CountMissing(l); n != 1 {
		t.Errorf("%d are missing, want 1", n)
	}
	if _, err := k.ServerAddress("10.0.0.9"); err == nil || !strings.Contains(err.Error(), "leave --address out") {
		t.Errorf("another address than K3s's: %v", err)
	}
}

func TestSettingsThatHideK3sFiles(t *testing.T) {
	for command, want := range map[string]string{
		"server --etcd-arg wal-dir=/nvme/wal":     "wal-dir=/nvme/wal",
		"server --etcd-arg data-dir=/nvme/etcd":   "data-dir=/nvme/etcd",
		"server --cluster-init --data-dir data":   "data-dir in the command line is data",
		"server --cluster-init --data-dir /a/~/b": "without ~",
		"server --config k3s.yaml":                "config in the command line is k3s.yaml",
		"server --cluster-init --rootless":        "rootless",
		"agent --data-dir data":                   "absolute path",
		"server --cluster-init --data-dir /data":  "",
		"server --data-dir data":                  "", // it has no etcd, so Suffrage can run one beside it
		"agent --etcd-arg wal-dir=/nvme/wal":      "", // it may join, and gets no vote
	} {
		k, err := finderWith(t, map[string]string{"k3s.service": "k3s " + command}, map[string]string{memberNameFile: "h1-5e1f0a2b"}).Find(t.Context())
		if err != nil || (k.Fault == nil) != (want == "") || k.Fault != nil && !strings.Contains(k.Fault.Error(), want) {
			t.Errorf("%s: %+v, %v, want %q", command, k, err, want)
		}
	}
}
