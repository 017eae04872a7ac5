package main

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/identity"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/rules/additions"
	"suffrage/membership/host"
)

const (
	data      = "/var/lib/suffrage"
	k3sData   = "/var/lib/rancher/k3s"
	datastore = k3sData + "/server/db/etcd"
	config    = "/etc/rancher/k3s/config.yaml"
	dropIns   = config + ".d"
)

// writeReleased gives a vote and carried settings to a K3s agent. A newer value of the owner hides one of them, and then
// the package is removed.
func writeReleased(dir string) {
	m := newMachine(dir, "agent", "k3s-agent.service")
	must(m.Prepare(ctx, false))

	carried := additions.List{
		{Flag: "cluster-cidr", Values: []string{"10.52.0.0/16"}, Place: additions.Carried},
		{Flag: "cluster-domain", Values: []string{"servers.example"}, Place: additions.Carried},
	}
	k := must(m.Guest(ctx))
	must(k.Server.UpdateAdditions(ctx, dropIns, func(in *additions.Inputs) error {
		in.Role, in.Request = additions.Joining, additions.Request{NewRole: true, Server: "https://192.0.2.2:6443", Carried: carried}
		return nil
	}))

	m.remove(data + "/fence.json")
	m.put(data+"/role.json", `{"role": "voter"}`)
	m.runServer()
	m.put(config, "server: https://192.0.2.1:6443\ntoken: secret\ncluster-domain: newer.example\n")
	must(k.Update(ctx, guest.Facts{}))

	m.noteStoppedServices()
	must(leaving.Host{Host: m.Host}.ReleaseK3s(ctx, false))
	m.removePackageAndProc()
}

// noteStoppedServices runs only those lines of the package's script that write stopped-services. A function stands in for
// systemctl, and says that the agent and the CA are enabled.
func (m machine) noteStoppedServices() {
	const systemctl = `systemctl() { [ "$3" = suffrage-agent ] || [ "$3" = suffrage-authority ]; }` + "\n"
	script := must(os.ReadFile(released + "/tree/deploy/package/before-remove.sh"))
	lines := regexp.MustCompile(`(?ms)^services=.*?^fi$`).Find(script)
	check(exec.Command("sh", "-ec", systemctl+strings.ReplaceAll(string(lines), "/var/lib/", m.Root+"/var/lib/")).Run())
}

// machine is the host h4 in a folder that stands for its /.
type machine struct{ standby.Host }

// newMachine returns a host that has the package, and a K3s that has run in this role and unit.
func newMachine(dir, role, unit string) machine {
	root, address := must(filepath.Abs(dir)), netip.MustParseAddr("192.0.2.4")
	m := machine{standby.Host{
		Root: root, Entry: identity.RosterHost{Name: "h4", Address: address, Port: 7400},
		Config: "/etc/suffrage/suffrage.yaml", Dir: "/etc/suffrage", Data: data, Records: data + "/decisions", Datastore: datastore,
		Unit: "k3s.service", K3s: &standby.K3s{AgentUnit: "k3s-agent.service", DataDir: k3sData, ConfigDir: dropIns},
		Systemd:  &systemd{root: root, enabled: map[string]bool{unit: true}},
		Others:   []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")},
		Source:   func(netip.Addr) (netip.Addr, error) { return address, nil },
		Identity: func(string) (_, _ string) { return "", "" },
		Now:      func() time.Time { return noon },
	}}

	m.put("/proc/sys/kernel/hostname", "h4\n")
	m.put("/proc/sys/user/max_user_namespaces", "1000\n")
	m.put("/usr/bin/suffrage", "")
	for _, name := range []string{"agent", "member", "controller", "run@", "handover"} {
		file := "suffrage-" + name + ".service"
		m.put("/usr/lib/systemd/system/"+file, string(must(deploy.Systemd.ReadFile("systemd/"+file))))
	}

	m.put("/etc/systemd/system/"+unit, "[Service]\nExecStart=/usr/local/bin/k3s "+role+"\n")
	m.put(config, "server: https://192.0.2.1:6443\ntoken: secret\n")
	m.put(k3sData+"/agent/server-ca.crt", "the CA")
	return m
}

// runServer writes the data that K3s's server has after its first start.
func (m machine) runServer() {
	m.put(k3sData+"/server/tls/server-ca.crt", "the CA")
	m.put(k3sData+"/server/token", "K10ab::server:secret\n")
	m.put(datastore+"/member/wal/0.wal", "votes")
}

func (m machine) put(file, text string) {
	check(os.MkdirAll(filepath.Dir(m.Root+file), 0o755))
	check(os.WriteFile(m.Root+file, []byte(text), 0o644))
}

func (m machine) remove(file string) { check(os.RemoveAll(m.Root + file)) }

// removePackageAndProc removes the files that no host stores. A test installs its own package.
func (m machine) removePackageAndProc() {
	for _, dir := range []string{"/proc", "/usr/bin", "/usr/lib"} {
		m.remove(dir)
	}
}

// systemd reads the units below a root, and runs none.
type systemd struct {
	root    string
	enabled map[string]bool
}

func (s *systemd) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	f := host.UnitFile{Loaded: "loaded", Enabled: "disabled"}
	for _, dir := range []string{"/usr/lib", "/usr/local/lib", "/etc"} {
		if _, err := os.Stat(s.root + dir + "/systemd/system/" + u.Name); err == nil {
			f.Fragment = dir + "/systemd/system/" + u.Name
		}
	}
	if f.Fragment == "" {
		return host.UnitFile{Loaded: "not-found"}, nil
	}
	if s.enabled[u.Name] {
		f.Enabled = "enabled"
	}

	text := string(must(os.ReadFile(s.root + f.Fragment)))
	for _, file := range must(filepath.Glob(s.root + "/etc/systemd/system/" + u.Name + ".d/*.conf")) {
		f.DropIns = append(f.DropIns, strings.TrimPrefix(file, s.root))
		text += "\n" + string(must(os.ReadFile(file)))
	}

	for line := range strings.Lines(text) {
		switch key, value, _ := strings.Cut(strings.TrimSpace(line), "="); key {
		case "ExecStart":
			f.Program = strings.Fields(value)
		case "Environment":
			f.Environment = append(f.Environment, value)
		case "EnvironmentFile":
			f.EnvironmentFiles = append(f.EnvironmentFiles, strings.TrimPrefix(value, "-"))
		}
	}
	return f, nil
}

func (s *systemd) Enable(_ context.Context, unit string, on bool) error {
	s.enabled[unit] = on
	return nil
}

func (*systemd) Reload(context.Context) error                     { return nil }
func (*systemd) Do(context.Context, services.Job) error           { return nil }
func (*systemd) ActiveServices(context.Context) ([]string, error) { return nil, nil }
