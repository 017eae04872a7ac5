package install

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
)

const packagedUnits = "/usr/lib/systemd/system/"

// arch is the AUR's k3s-bin. Its unit runs a server, so an agent needs a drop-in.
func arch(name string, files map[string]string) layout {
	return layout{name: "Arch, " + name, unit: packagedUnits + "k3s.service", start: "/usr/bin/k3s server",
		environment: "EnvironmentFile=" + serverUnitFile + ".env", files: files}
}

// gentoo is sys-cluster/k3s. One variable has the role and the flags.
func gentoo(name, variables string) layout {
	return layout{name: "Gentoo, " + name, unit: packagedUnits + "k3s.service", start: "/usr/bin/k3s $CMD_K3S_EXEC",
		environment: "EnvironmentFile=-" + serverUnitFile + ".env\nEnvironment=CMD_K3S_EXEC=\"server\"", files: serverEnv(variables)}
}

// openSUSE is its package k3s. Each role has a unit and a file of variables.
func openSUSE(name, role, variables string) layout {
	l := layout{name: "openSUSE, " + name, files: map[string]string{
		"/etc/rancher/k3s/server.conf": "SERVER_OPTS=\n",
		"/etc/rancher/k3s/agent.conf":  "SERVER_URL=https://unset.invalid:6443\nNODE_TOKEN=unset\nAGENT_OPTS=\n",
	}}
	l.files["/etc/rancher/k3s/"+role+".conf"] = variables
	for r, flags := range map[string]string{"server": "${SERVER_OPTS}", "agent": "--server ${SERVER_URL} --token ${NODE_TOKEN} ${AGENT_OPTS}"} {
		unit, environment, start := packagedUnits+"k3s-"+r+".service", "EnvironmentFile=/etc/rancher/k3s/"+r+".conf", "/usr/bin/k3s "+r+" "+flags
		if r == role {
			l.unit, l.environment, l.start = unit, environment, start
		} else {
			l.files[unit] = "[Service]\n" + environment + "\nExecStart=" + start + "\n"
		}
	}
	return l
}

var packageLayouts = []layout{
	arch("first server", map[string]string{serverUnitFile + ".env": "# K3S_TOKEN=\n", k3sConfig: "cluster-init: true\n"}),
	arch("server", serverEnv(joining)),
	arch("agent", map[string]string{serverUnitFile + ".env": joining, serverUnitFile + ".d/override.conf": "[Service]\nExecStart=\nExecStart=/usr/bin/k3s agent\n"}),

	gentoo("first server", "CMD_K3S_EXEC='server --cluster-init'\n"),
	gentoo("server", joining),
	gentoo("agent", joining+"CMD_K3S_EXEC=agent\n"),
	gentoo("agent with flags", tokenOnly+"CMD_K3S_EXEC='agent --server SERVER --node-ip=10.0.0.1'\n"),

	openSUSE("first server", "server", "SERVER_OPTS=--cluster-init\n"),
	openSUSE("server", "server", joining+"SERVER_OPTS=\n"),
	openSUSE("agent", "agent", "SERVER_URL=SERVER\nNODE_TOKEN=secret\nAGENT_OPTS=\n"),
}

// refusal is what init and join say to a host before they change it.
func refusal(t *testing.T, finder localk3s.Finder) string {
	t.Helper()
	e := &Installer{Finder: finder, Settings: settings.Default()}
	e.Settings.Host = "h1"
	var err error
	if e.K3s, err = e.findK3s(t.Context()); err == nil {
		err = e.checkInstallable(t.Context())
	}
	if err == nil || !strings.HasPrefix(err.Error(), "nothing was changed") {
		t.Fatalf("got %v, want a refusal", err)
	}
	return err.Error()
}

// The server's unit would need the agent's flags, and everybody can read a unit.
func TestAgentWithHiddenFlags(t *testing.T) {
	for want, l := range map[string]layout{
		"move the flags to " + k3sConfig: gentoo("agent", "CMD_K3S_EXEC='agent --server SERVER --token hunter2'\n"),
		"without a shell or script":      {name: "agent", unit: agentUnitFile, start: "/opt/start.sh"},
	} {
		_, finder := l.install(t, "https://10.0.0.2:6443")
		if got := refusal(t, finder); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// noSystemd is a host whose system bus does not answer.
type noSystemd struct{ machinetest.Services }

func (noSystemd) ActiveServices(context.Context) ([]string, error) { return nil, errors.New("no bus") }

// Alpine starts K3s with OpenRC.
func TestAlpine(t *testing.T) {
	finder := finderWith(t, nil, map[string]string{"/etc/init.d/k3s": "#!/sbin/openrc-run\n"})
	finder.Systemd = noSystemd{}
	if got := refusal(t, finder); !strings.Contains(got, "needs systemd") {
		t.Error(got)
	}
}

// NixOS has a writable /etc, but its units are a link into the read-only store.
func TestNixOS(t *testing.T) {
	_, finder := layout{name: "agent", unit: serverUnitFile, start: "/nix/store/0a1b-k3s/bin/k3s agent"}.install(t, "")
	runtime.LockOSThread() // the thread and its mounts end with the test
	if unix.Unshare(unix.CLONE_NEWNS) != nil || unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") != nil {
		t.Skip("SKIPPED: no mount namespace")
	}
	store, units := filepath.Join(finder.Root, "/nix/store"), filepath.Join(finder.Root, "/etc/systemd/system")
	if err := errors.Join(os.Rename(units, store+"/units"), os.Symlink(store+"/units", units), unix.Mount(store, store, "", unix.MS_BIND, "")); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := unix.Unmount(store, 0); err != nil {
			t.Error(err)
		}
	}()
	if err := unix.Mount("", store, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	if got := refusal(t, finder); !strings.Contains(got, "/etc/systemd/system on h1 is on a read-only filesystem") {
		t.Error(got)
	}
}
