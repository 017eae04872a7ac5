package main

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/host/leaving"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/membership/host"
)

const (
	dropIns     = standbytest.K3sConfig + ".d"
	agentDropIn = "/etc/systemd/system/k3s-agent.service.d/"
)

// writePromoted gives a vote to a K3s agent whose unit has a secret. systemd then rejects the server's unit with the owner's
// next change.
func writePromoted(t *testing.T, dir string) {
	h, m := newMachine(t, dir)
	m.Put(agentDropIn+"token.conf", "[Service]\nEnvironment=K3S_TOKEN=hidden\n")
	promote(h, m)

	m.Put(agentDropIn+"wrong.conf", "[Service]\nLimitNOFILE=many\n")
	check(m.Units.Reload(ctx))
	h.Systemd = strictSystemd{m.Units}
	must(h.Prepare(ctx, false))
	removeWhatTestsBring(m)
}

// writeLeft lets a promoted K3s agent leave. Only Suffrage's token-file starts its server.
func writeLeft(t *testing.T, dir string) {
	h, m := newMachine(t, dir)
	promote(h, m)
	m.Put("/usr/local/bin/k3s-killall.sh", "")
	m.Put(standbytest.K3sDataDir+"/server/token", "servers\n")
	m.Put(dropIns+"/99-suffrage.yaml",
		"server: https://192.0.2.1:6443\ncluster-init: false\ntoken-file: "+standbytest.K3sDataDir+"/server/token\n")

	leaver := leaving.Host{Host: h, KeepsK3sRole: true}
	must(leaver.Remove(ctx, false, func(context.Context) (string, error) { return "", nil }))
	removeWhatTestsBring(m)
}

// newMachine returns the host h4, with the package, in a folder that stands for its /.
func newMachine(t *testing.T, dir string) (standby.Host, *standbytest.Machine) {
	m := standbytest.NewAt(t, must(filepath.Abs(dir)))
	m.Put("/proc/sys/kernel/hostname", "h4\n")
	m.Put("/proc/sys/user/max_user_namespaces", "1000\n")
	m.InstallPackage()
	m.Units.ShowsEnvironmentFiles = true
	m.Listed.Address = netip.MustParseAddr("192.0.2.4")
	return standby.Host{
		Root: m.Top, Entry: m.Listed, Config: "/etc/suffrage/suffrage.yaml", Dir: "/etc/suffrage",
		Data: standbytest.Data, Records: standbytest.Data + "/decisions", Datastore: standbytest.K3sDatastore,
		Unit: standbytest.ServerUnit, Systemd: m.Units, Now: func() time.Time { return noon },
		K3s:      &standby.K3s{AgentUnit: standbytest.AgentUnit, DataDir: standbytest.K3sDataDir, ConfigDir: dropIns},
		Others:   []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")},
		Source:   func(netip.Addr) (netip.Addr, error) { return m.Listed.Address, nil },
		Identity: func(string) (_, _ string) { return "", "" },
	}, m
}

func promote(h standby.Host, m *standbytest.Machine) {
	m.Swap("agent", "server", func() []string { return must(h.Prepare(ctx, false)) })
}

// removeWhatTestsBring removes the package, K3s's binary, the keys and the links. A test installs its own.
func removeWhatTestsBring(m *standbytest.Machine) {
	links := must(filepath.Glob(m.Path("/etc/systemd/system/*.wants")))
	for _, path := range []string{"/proc", "/usr/bin", "/usr/lib", "/usr/local/bin/k3s", "/etc/suffrage", "/etc/passwd"} {
		links = append(links, m.Path(path))
	}
	for _, path := range links {
		check(os.RemoveAll(path))
	}
}

// strictSystemd cannot load a server's unit that has the wrong line.
type strictSystemd struct{ *standbytest.Systemd }

func (s strictSystemd) File(ctx context.Context, u host.Systemd) (host.UnitFile, error) {
	f, err := s.Systemd.File(ctx, u)
	if text, _, _ := s.Text(u.Name); u.Name == standbytest.ServerUnit && strings.Contains(text, "=many") {
		f.Loaded = "bad-setting"
	}
	return f, err
}
