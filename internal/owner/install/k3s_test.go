package install

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
)

// finderWith is a host with these services and files.
func finderWith(t *testing.T, commands, files map[string]string) localk3s.Finder {
	t.Helper()
	return localk3s.Finder{Systemd: machinetest.Services{Commands: commands}, Root: machinetest.RootWith(t, files)}
}

const memberNameFile = "/var/lib/rancher/k3s/server/db/etcd/name"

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
		e.HasConfig, e.Finder = tt.config, finderWith(t, map[string]string{"cluster.service": tt.command}, map[string]string{cmp.Or(tt.file, "/none"): ""})
		_, err := e.planInit(t.Context())
		got := strings.Join(strings.Fields(fmt.Sprint(said.String(), err)), " ")
		if (err != nil) != tt.refuses || !strings.Contains(got, tt.says) || tt.says == "" && strings.Contains(got, "separate etcd") {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

// A fleet's key, host list and certificate work with any name of a Node.
func TestFleetWithNodeNames(t *testing.T) {
	for _, name := range []string{"h1.home.example", "192.0.2.7"} {
		e := newTestInstaller(t, Options{Address: "100.64.0.1"})
		e.Settings.Host = name
		list, err := e.CreateFleet(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		e.Settings.Complete()
		cert, err := identity.LoadCertificate(filepath.Join(e.Settings.Dir, "host.crt"))
		if _, _, problems := hostcheck.Identity(e.Settings); err != nil || len(problems) > 0 || len(identity.MissingNames(cert, list.Hosts[0])) > 0 {
			t.Errorf("%s: %v, %v", name, problems, err)
		}
	}
}

// init notices an etcd that no unit shows, such as that of a K3s in a container.
func TestInitBesideAnotherEtcd(t *testing.T) {
	for socket, refuses := range map[string]bool{"01004064:094C": true, "00000000:094B": true, "0100007F:094B": false} {
		e := newTestInstaller(t, Options{DryRun: true, Address: "100.64.0.1"})
		e.Finder = finderWith(t, nil, map[string]string{"/proc/self/net/tcp": "  sl\n   0: " + socket + " 00000000:0000 0A 0:0 0:0 0 0 0 4711 1 0\n"})
		if _, err := e.planInit(t.Context()); (err != nil) != refuses || refuses && !strings.Contains(err.Error(), "listens at 100.64.0.1:23") {
			t.Errorf("%s: %v", socket, err)
		}
	}
}
