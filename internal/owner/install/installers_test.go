package install

import (
	"cmp"
	"context"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/membership/host"
)

// layout is a host as an installer leaves it. SERVER stands for the URL of a server that answers.
type layout struct {
	name string
	// unit is the file of the unit that runs, and start its ExecStart=.
	unit, start string
	files       map[string]string
	// environment has the unit's lines about variables. It defaults to those of get.k3s.io.
	environment string
	// node and address default to h1 and 10.0.0.1.
	node, address string
	// alone: it is the only server.
	alone bool
}

const (
	serverUnitFile = "/etc/systemd/system/k3s.service"
	agentUnitFile  = "/etc/systemd/system/k3s-agent.service"
	k3sConfig      = "/etc/rancher/k3s/config.yaml"
)

// quoted is a command line as get.k3s.io writes it: each argument in quotes, on a line of its own.
func quoted(role string, args ...string) string {
	line := "/usr/local/bin/k3s \\\n    " + role + " \\\n"
	for _, arg := range args {
		line += "\t'" + arg + "' \\\n"
	}
	return line
}

func serverEnv(text string) map[string]string {
	return map[string]string{serverUnitFile + ".env": text}
}

func agentEnv(text string) map[string]string { return map[string]string{agentUnitFile + ".env": text} }

const (
	tokenOnly = "K3S_TOKEN='secret'\n"
	joining   = tokenOnly + "K3S_URL='SERVER'\n"
	tailscale = "--vpn-auth=name=tailscale,joinKey=key"
)

var serverWord = regexp.MustCompile(`\bSERVER\b`)

var layouts = []layout{
	{name: "get.k3s.io, first server", unit: serverUnitFile, start: quoted("server", "--cluster-init"), files: serverEnv(tokenOnly)},
	{name: "get.k3s.io, only server", unit: serverUnitFile, start: quoted("server", "--cluster-init"), alone: true},
	{name: "get.k3s.io, cluster-init as a variable", unit: serverUnitFile, start: quoted("server"), files: serverEnv("K3S_CLUSTER_INIT='true'\n")},
	{name: "get.k3s.io, cluster-init in a late drop-in", unit: serverUnitFile, start: quoted("server"),
		files: map[string]string{k3sConfig + ".d/ha.yaml": "cluster-init: true\ntoken: secret\n"}},
	{name: "get.k3s.io, server", unit: serverUnitFile, start: quoted("server", "--server", "SERVER"), files: serverEnv(tokenOnly)},
	{name: "get.k3s.io, agent", unit: agentUnitFile, start: quoted("agent"), files: agentEnv(joining)},
	{name: "get.k3s.io, server in a VPN", unit: serverUnitFile, address: "100.64.0.1",
		start: quoted("server", "--cluster-init", tailscale, "--node-ip=192.168.1.11"), files: serverEnv(tokenOnly)},
	{name: "get.k3s.io, agent in a VPN", unit: agentUnitFile, address: "100.64.0.1", start: quoted("agent", tailscale), files: agentEnv(joining)},

	{name: "k3sup, first server", unit: serverUnitFile, start: quoted("server", "--cluster-init", "--tls-san", "10.0.0.1")},
	{name: "k3sup, server", unit: serverUnitFile, start: quoted("server", "--server", "SERVER", "--tls-san", "10.0.0.1"), files: serverEnv(joining)},

	{name: "hetzner-k3s, first server", unit: serverUnitFile, node: "demo-master1", files: serverEnv(tokenOnly),
		start: quoted("server", "--disable-cloud-controller", "--disable", "traefik", "--node-name=demo-master1", "--kube-scheduler-arg=bind-address=0.0.0.0",
			"--flannel-iface=enp7s0", "--advertise-address=10.0.0.1", "--node-ip=10.0.0.1", "--node-external-ip=192.0.2.1", "--cluster-init")},
	{name: "hetzner-k3s, agent", unit: agentUnitFile, node: "demo-worker1", files: agentEnv(joining),
		start: quoted("agent", "--node-name=demo-worker1", "--node-ip=10.0.0.1", "--node-external-ip=192.0.2.1", "--flannel-iface=enp7s0")},

	{name: "k3s-ansible, first server", unit: serverUnitFile, start: "/usr/local/bin/k3s server --cluster-init --data-dir /var/lib/rancher/k3s --token 'secret'"},
	{name: "k3s-ansible, server", unit: serverUnitFile, start: "/usr/local/bin/k3s server --data-dir /var/lib/rancher/k3s --server SERVER", files: serverEnv(tokenOnly)},
	{name: "k3s-ansible, agent", unit: agentUnitFile, start: "/usr/local/bin/k3s agent --data-dir /var/lib/rancher/k3s --server SERVER", files: agentEnv(tokenOnly)},

	{name: "Techno Tim's k3s-ansible, server", unit: serverUnitFile, start: "/usr/local/bin/k3s server --node-ip=10.0.0.1 --disable servicelb"},
	{name: "Techno Tim's k3s-ansible, agent", unit: "/etc/systemd/system/k3s-node.service",
		start: "/usr/local/bin/k3s agent \\\n  --server SERVER \\\n  --token secret \\\n  --node-ip=10.0.0.1"},

	{name: "ansible-role-k3s, first server", unit: serverUnitFile, start: "/usr/local/bin/k3s server --config " + k3sConfig,
		files: map[string]string{k3sConfig: "cluster-init: true\ndisable: [traefik]\n"}},
	{name: "ansible-role-k3s, agent", unit: serverUnitFile, start: "/usr/local/bin/k3s --debug agent --server SERVER --token-file /etc/rancher/cluster-token --config " + k3sConfig,
		files: map[string]string{k3sConfig: "node-label: [room=attic]\n", "/etc/rancher/cluster-token": "secret\n"}},

	{name: "a package with both units, first server", unit: "/usr/lib/systemd/system/k3s.service", start: "/usr/bin/k3s server $FLAGS",
		files: map[string]string{"/etc/default/k3s": "FLAGS=--cluster-init\n", "/usr/lib/systemd/system/k3s-agent.service": "[Service]\nExecStart=/usr/bin/k3s agent\n"}},
	{name: "a package with both units, agent", unit: "/usr/lib/systemd/system/k3s-agent.service", start: "/usr/bin/k3s agent", node: "attic",
		files: map[string]string{"/etc/default/k3s-agent": joining + "K3S_NODE_NAME=attic\n", "/usr/lib/systemd/system/k3s.service": "[Service]\nExecStart=/usr/bin/k3s server\n"}},
	{name: "a package with one unit, which a drop-in makes an agent", unit: "/usr/lib/systemd/system/k3s.service", start: "/usr/bin/k3s server",
		files: map[string]string{serverUnitFile + ".d/override.conf": "[Service]\nEnvironment=K3S_TOKEN=secret\nExecStart=\nExecStart=/usr/bin/k3s agent --server SERVER\n"}},
}

// Hosts from K3s's installers need no edit. They can take either role, and never found a second cluster.
func TestInstallers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	server := httptest.NewServer(nil)
	defer server.Close()
	for _, l := range slices.Concat(layouts, packageLayouts) {
		t.Run(l.name, func(t *testing.T) {
			owners, h := l.join(t, server.URL)
			for _, c := range h.Check(t.Context()) {
				if c.State != standby.OK && slices.Contains([]string{"k3s", "unit", "program", "fence"}, c.Name) {
					t.Errorf("%s (%s)", c, c.Help)
				}
			}
			for role, unit := range map[string]string{k3sconfig.ServerRole: h.Unit, k3sconfig.AgentRole: h.K3s.AgentUnit} {
				file, _ := h.Systemd.File(t.Context(), host.Systemd{Name: unit})
				command, err := file.K3sUnit(unit, h.Root).Command()
				if got := k3sconfig.RoleOf(command); got != role ||
					slices.Contains(command, k3sconfig.ServerRole) && slices.Contains(command, k3sconfig.AgentRole) {
					t.Errorf("%s runs %q, %v", unit, command, err)
				}
			}
			for path, want := range owners {
				if got, _ := os.ReadFile(filepath.Join(h.Root, path)); string(got) != want && !strings.Contains(path, "/db/") {
					t.Errorf("%s was changed", path)
				}
			}
			if err := h.BeforeStart(t.Context()); err != nil && durable.Exists(h.Root, h.Datastore) {
				t.Errorf("a start with its datastore: %v", err)
			}
			// Its member was removed while it was away.
			if !durable.Exists(h.Root, h.Datastore) {
				return
			}
			if err := os.WriteFile(filepath.Join(h.Root, h.Datastore, "tombstone"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			err := h.BeforeStart(t.Context())
			if kept := durable.Exists(h.Root, h.Datastore); l.alone != (err != nil) || l.alone != kept ||
				l.alone && !strings.Contains(err.Error(), "second cluster") {
				t.Errorf("a start after its removal: %v; the datastore is in place: %t", err, kept)
			}
		})
	}
}

// install lays the host down. It returns the owner's files.
func (l layout) install(t *testing.T, server string) (map[string]string, localk3s.Finder) {
	usual := "EnvironmentFile=-/etc/default/%N\nEnvironmentFile=-/etc/systemd/system/" + filepath.Base(l.unit) + ".env"
	files := map[string]string{
		l.unit: "[Service]\n" + cmp.Or(l.environment, usual) + "\nExecStart=" + l.start + "\n",
		"/etc/systemd/system/multi-user.target.wants/" + filepath.Base(l.unit): "",
		"/proc/sys/user/max_user_namespaces":                                   "1000\n",
	}
	for path, text := range l.files {
		files[path] = text
	}
	for path, text := range files {
		files[path] = serverWord.ReplaceAllLiteralString(text, server)
	}
	if !strings.Contains(l.name, "agent") {
		files[memberNameFile], files["/var/lib/rancher/k3s/server/token"] = "h1-5e1f0a2b", "secret\n"
		files["/var/lib/rancher/k3s/server/db/etcd/member/wal/0.wal"] = "votes"
	}
	program := strings.Fields(l.start)[0]
	files[program] = "#!/bin/sh\necho 'k3s version v1.36.3+k3s1 (abc)'\n"
	finder := finderWith(t, nil, files)
	if err := os.Chmod(filepath.Join(finder.Root, program), 0o755); err != nil {
		t.Fatal(err)
	}
	finder.Systemd = unitFiles{root: finder.Root, running: filepath.Base(l.unit)}
	return files, finder
}

// join lays the host down, and prepares it as init and join do. It returns the owner's files.
func (l layout) join(t *testing.T, server string) (map[string]string, standby.Host) {
	files, finder := l.install(t, server)
	h, err := l.check(t, finder)
	if err == nil {
		_, err = h.Prepare(t.Context(), false)
	}
	if err != nil {
		t.Fatal(err)
	}
	return files, h
}

// check makes the checks with which init and join begin, and returns the host that they would prepare.
func (l layout) check(t *testing.T, finder localk3s.Finder) (standby.Host, error) {
	k, err := finder.Find(t.Context())
	if err != nil || k == nil || k.Fault != nil || k.Node != cmp.Or(l.node, "h1") {
		t.Fatalf("found %+v, %v", k, err)
	}
	if !l.alone {
		k.OtherServers = []string{"127.0.0.1"}
	}
	s := k.ApplyTo(settings.Default())
	s.Host = k.Node
	s.Complete()
	h := machine.NewStandby(s, nil)
	h.Root, h.Systemd, h.Entry.Address = finder.Root, finder.Systemd.(unitFiles), netip.MustParseAddr(cmp.Or(l.address, "10.0.0.1"))
	h.K3s.Voters = k.OtherServers
	e := &Installer{Finder: finder, Settings: s, K3s: k}
	return h, cmp.Or(e.checkInstallable(t.Context()), h.CheckTwin(t.Context()), e.tryK3sStart(t.Context()))
}

// unitFiles is a systemd that reads units and their drop-ins as installers write them.
type unitFiles struct {
	services.Manager
	root, running string
}

var unitWord = regexp.MustCompile(`'[^']*'|\S+`)

func (u unitFiles) File(_ context.Context, unit host.Systemd) (host.UnitFile, error) {
	f := host.UnitFile{Loaded: "not-found", Enabled: "disabled", EnvironmentFiles: []string{}}
	for _, dir := range []string{"/usr/lib", "/usr/local/lib", "/etc"} {
		if file := filepath.Join(dir, "systemd/system", unit.Name); durable.Exists(u.root, file) {
			f.Loaded, f.Fragment = "loaded", file
		}
	}
	if f.Fragment == "" {
		return f, nil
	}
	if durable.Exists(u.link(unit.Name)) {
		f.Enabled = "enabled"
	}
	if f.Running = unit.Name == u.running; f.Running {
		f.PID = 1
	}
	f.DropIns, _ = filepath.Glob(filepath.Join(u.root, "/etc/systemd/system", unit.Name+".d", "*.conf"))
	for _, file := range append([]string{filepath.Join(u.root, f.Fragment)}, f.DropIns...) {
		text, err := os.ReadFile(file)
		if err != nil {
			return f, err
		}
		for line := range strings.Lines(strings.NewReplacer("\\\n", " ", "%N", strings.TrimSuffix(unit.Name, ".service")).Replace(string(text))) {
			switch key, value, _ := strings.Cut(strings.TrimSpace(line), "="); key {
			case "Environment":
				f.Environment = append(f.Environment, strings.ReplaceAll(value, `"`, ""))
			case "EnvironmentFile":
				f.EnvironmentFiles = append(f.EnvironmentFiles, strings.TrimPrefix(value, "-"))
			case "ExecStart":
				f.Program = nil
				for _, word := range unitWord.FindAllString(value, -1) {
					f.Program = append(f.Program, strings.Trim(word, "'"))
				}
			}
		}
	}
	return f, nil
}

func (u unitFiles) link(unit string) string {
	return filepath.Join(u.root, "/etc/systemd/system/multi-user.target.wants", unit)
}

func (u unitFiles) ActiveServices(context.Context) ([]string, error) { return []string{u.running}, nil }

func (u unitFiles) Reload(context.Context) error { return nil }

func (u unitFiles) Enable(_ context.Context, unit string, _ bool) error {
	return os.WriteFile(u.link(unit), nil, 0o644)
}
