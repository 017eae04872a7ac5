package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/distro"
	"suffrage/internal/identity"
	"suffrage/internal/standby"
	"suffrage/internal/view"
	"suffrage/membership/host"
)

// services is a systemd whose units run these command lines.
type services struct {
	standby.Systemd
	commands map[string]string
}

// File returns the command line of a unit. No unit counts as loaded.
func (s services) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	command, running := s.commands[u.Name]
	return host.UnitFile{Running: running, PID: 1, Program: strings.Fields(command)}, nil
}

// ActiveServices returns all units that have a command line.
func (s services) ActiveServices(context.Context) ([]string, error) {
	return slices.Collect(maps.Keys(s.commands)), nil
}

// rootWith returns the root directory of a host named h1 that has these files.
func rootWith(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	files["/proc/sys/kernel/hostname"] = "h1\n"
	for path, text := range files {
		path = filepath.Join(root, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// finderWith is a host with these services and files.
func finderWith(t *testing.T, commands, files map[string]string) k3sFinder {
	t.Helper()
	return k3sFinder{systemd: services{commands: commands}, root: rootWith(t, files)}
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
			map[string]string{memberNameFile: "h1-5e1f0a2b", "/etc/default/cluster": "ARGS=server --disable-etcd"}).find(t.Context())
		got, refused := "", ""
		if k != nil {
			got = k.role + " " + k.serverUnit + " " + k.dirs.AgentUnit
		}
		if k != nil && k.refused != nil {
			refused = k.refused.Error()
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
		k, err := finderWith(t, map[string]string{"k3s.service": "k3s server" + tt.flags}, map[string]string{memberNameFile: "h1-5e1f0a2b", tt.file: ""}).find(t.Context())
		if err != nil || k.server != tt.etcd || k.sqlite != tt.sqlite {
			t.Errorf("%+v: %+v, %v", tt, k, err)
		}
	}
}

// init does not plan an etcd of its own beside K3s without saying so.
func TestInitBesideK3s(t *testing.T) {
	for _, tt := range []struct {
		command, file   string
		config, refuses bool
		says            string
	}{
		{command: "/usr/sbin/sshd"},
		{command: "k3s server", says: "SQLite"},
		{command: "k3s server --datastore-endpoint https://127.0.0.1:2379", says: "docs/6-other/endpoint.md"},
		{command: "k3s server", file: memberNameFile, config: true, says: "does not have flavour: k3s"},
		{command: "/opt/start.sh", file: "/etc/rancher/k3s/k3s.yaml", says: "files of K3s"},
		{command: "/opt/start.sh", file: memberNameFile, refuses: true, says: "K3s has an etcd on h1"},
	} {
		var said strings.Builder
		e := newTestInstaller(t, Options{DryRun: true, Address: "100.64.0.1", Progress: func(line string) { said.WriteString(line + " ") }})
		e.hasConfig, e.finder = tt.config, finderWith(t, map[string]string{"cluster.service": tt.command}, map[string]string{cmp.Or(tt.file, "/none"): ""})
		_, err := e.initFleet(t.Context())
		got := strings.Join(strings.Fields(fmt.Sprint(said.String(), err)), " ")
		if (err != nil) != tt.refuses || !strings.Contains(got, tt.says) || tt.says == "" && strings.Contains(got, "separate etcd") {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

func TestElectionWarnings(t *testing.T) {
	for flags, want := range map[string]int{"": 0, "--etcd-arg election-timeout=1000": 0, "--etcd-arg election-timeout=8000": 1} {
		h := standby.Host{Root: t.TempDir(), K3s: &standby.K3s{ConfigDir: distro.K3s.Paths.ConfigDir},
			Systemd: services{commands: map[string]string{"k3s.service": "k3s server " + flags}}}
		var got view.ConfigCheck
		if checkElections(t.Context(), h, 5*time.Second, &got); len(got.Warnings) != want || len(got.NotChecked) > 0 {
			t.Errorf("%q: %+v", flags, got)
		}
	}
}

// A fleet's key, host list and certificate work with any name of a Node.
func TestFleetWithNodeNames(t *testing.T) {
	for _, name := range []string{"h1.home.example", "192.0.2.7"} {
		e := newTestInstaller(t, Options{Address: "100.64.0.1"})
		e.s.Host = name
		list, err := e.createFleet(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		e.s.Complete()
		cert, err := identity.LoadCertificate(filepath.Join(e.s.Dir, "host.crt"))
		if _, _, problems := checkIdentity(e.s); err != nil || len(problems) > 0 || len(identity.MissingNames(cert, list.Hosts[0])) > 0 {
			t.Errorf("%s: %v, %v", name, problems, err)
		}
	}
}

// init notices an etcd that no unit shows, such as that of a K3s in a container.
func TestInitBesideAnotherEtcd(t *testing.T) {
	for socket, refuses := range map[string]bool{"01004064:094C": true, "00000000:094B": true, "0100007F:094B": false} {
		e := newTestInstaller(t, Options{DryRun: true, Address: "100.64.0.1"})
		e.finder = finderWith(t, nil, map[string]string{"/proc/self/net/tcp": "  sl\n   0: " + socket + " 00000000:0000 0A 0:0 0:0 0 0 0 4711 1 0\n"})
		if _, err := e.initFleet(t.Context()); (err != nil) != refuses || refuses && !strings.Contains(err.Error(), "listens at 100.64.0.1:23") {
			t.Errorf("%s: %v", socket, err)
		}
	}
}
