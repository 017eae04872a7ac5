package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/host/guest"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership/host"
)

// nextStart returns the values with which a unit would start K3s, without Suffrage's program.
func nextStart(t *testing.T, h standby.Host, unit string) map[string]string {
	t.Helper()
	file, fileErr := h.Systemd.File(t.Context(), host.Systemd{Name: unit})
	generated := filepath.Join(h.Data, k3sconfig.AgentFile)
	if slices.Contains(file.Environment, "K3S_CONFIG_FILE="+generated) { // the reader skips a file of that name
		_ = os.Symlink(k3sconfig.AgentFile, filepath.Join(h.Root, generated+".link")) // it may exist
		file.Environment = append(file.Environment, "K3S_CONFIG_FILE="+generated+".link")
	}
	s, err := file.K3sUnit(unit, h.Root).Settings(k3sConfig + ".d")
	if err := errors.Join(fileErr, err); err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for flag, all := range s {
		for _, v := range all {
			if flag != "node-label" && flag != "kubelet-arg" {
				values[flag] = ""
			}
			values[flag] = strings.TrimSpace(values[flag] + " " + v.Value)
		}
	}
	if file := values["token-file"]; file != "" {
		token, _ := os.ReadFile(filepath.Join(h.Root, file))
		values["token"] = strings.TrimSpace(string(token))
	}
	maps.DeleteFunc(values, func(flag, value string) bool { return value == "" || flag == "config" || flag == "token-file" })
	return values
}

// drawUnit draws a unit of K3s, with settings on its command line, in its variables and in its files.
func drawUnit(t *rapid.T, role string, files map[string]string) (start, environment string) {
	unit := map[string]string{"server": serverUnitFile, "agent": agentUnitFile}[role]
	start, environment = "/usr/local/bin/k3s "+role, "EnvironmentFile=-"+unit+".env"
	config := "/etc/rancher/k3s/" + role + ".yaml"
	switch rapid.IntRange(0, 3).Draw(t, role+"'s config") {
	case 1:
		start += " --config " + config
	case 2:
		environment += "\nEnvironment=K3S_CONFIG_FILE=" + config
	default:
		config = k3sConfig
	}
	for _, s := range []struct{ flag, variable, value string }{
		{"server", "K3S_URL", "https://%s:6443"}, {"token", "K3S_TOKEN", "%s"}, {"token-file", "K3S_TOKEN_FILE", "/etc/token-%s"},
		{"resolv-conf", "K3S_RESOLV_CONF", "/etc/%s"}, {"node-label", "", "%s=a"}, {"kubelet-arg", "", "%s=1"}, {"newer-flag", "", "%s"},
	} {
		for _, place := range rapid.SliceOfNDistinct(rapid.IntRange(0, 9), 0, 2, rapid.ID).Draw(t, role+"'s "+s.flag) {
			value := fmt.Sprintf(s.value, fmt.Sprint(role, place))
			if s.flag == "token-file" {
				files[value] = "in " + value
			}
			switch {
			case place == 0:
				start += " --" + s.flag + "=" + value
			case place == 1 && s.variable != "":
				files[unit+".env"] += s.variable + "=" + value + "\n"
			case place == 2 && s.variable != "":
				environment += "\nEnvironment=" + s.variable + "=" + value
			case place >= 3 && place <= 5:
				files[config+[]string{"", ".d/10.yaml", ".d/zz.yaml"}[place-3]] += s.flag + ": " + value + "\n"
			}
		}
	}
	return start, environment
}

func readTree(t *testing.T, root string) map[string]string {
	tree := map[string]string{}
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		text, _ := os.ReadFile(path) // a folder has none
		tree[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func requireRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
}

// An install changes no value of the owner, or refuses before any change. A server gets a token and a server to join.
func TestInstallKeepsTheOwnersValues(t *testing.T) {
	requireRoot(t)
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	rapid.Check(t, func(rt *rapid.T) {
		roles := rapid.Permutation([]string{"agent", "server"}).Draw(rt, "running and other role")
		units := map[string]string{"server": serverUnitFile, "agent": agentUnitFile}
		l := layout{name: roles[0], unit: units[roles[0]], files: map[string]string{}}
		l.start, l.environment = drawUnit(rt, roles[0], l.files)
		if rapid.Bool().Draw(rt, "has both units") {
			start, environment := drawUnit(rt, roles[1], l.files)
			l.files[units[roles[1]]] = "[Service]\n" + environment + "\nExecStart=" + start + "\n"
		}
		_, finder := l.install(t, "")
		tree := readTree(t, finder.Root)
		h, err := l.check(t, finder)
		want := nextStart(t, h, filepath.Base(l.unit))
		if err != nil {
			if !maps.Equal(tree, readTree(t, finder.Root)) || roles[0] == "server" ||
				strings.Contains(l.start, "--config") && want["newer-flag"] == "" {
				rt.Fatalf("it refuses without need, or after a change: %v", err)
			}
			return
		}
		if _, err := h.Prepare(t.Context(), false); err != nil {
			rt.Fatal(err)
		}
		for _, when := range []string{"without Suffrage's program", "with it"} {
			got := nextStart(t, h, filepath.Base(l.unit))
			for _, gap := range []string{"server", "token"} {
				if roles[0] == "server" && got[gap] == "" {
					rt.Fatalf("%s: the server has no %s", when, gap)
				}
				if want[gap] == "" {
					delete(got, gap)
				}
			}
			if diff := cmp.Diff(want, got); diff != "" {
				rt.Fatalf("%s (-today +next):\n%s", when, diff)
			}
			runHooks(t, h)
		}
	})
}

// The agent's copy of a shared file would lack a key that Suffrage does not know.
func TestJoinRefusesToDropAKey(t *testing.T) {
	requireRoot(t)
	l := layout{name: "agent", unit: agentUnitFile, start: quoted("agent"), files: map[string]string{k3sConfig: "newer-flag: hunter2\n"}}
	_, finder := l.install(t, "")
	_, err := l.check(t, finder)
	const want = "nothing was changed on h1: with Suffrage, k3s-agent.service would start with other values for newer-flag: "
	if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}

// runHooks does what K3s's units do before a start, while no other host answers.
func runHooks(t *testing.T, h standby.Host) {
	t.Helper()
	k, err := h.Guest(t.Context())
	if err == nil {
		_, err = k.Update(t.Context(), guest.Facts{IsStopped: true})
	}
	if err := errors.Join(err, k.WriteAgentFile(t.Context())); err != nil {
		t.Fatal(err)
	}
}

// failingReload interrupts Prepare after it has written the drop-ins.
type failingReload struct{ unitFiles }

func (failingReload) Reload(context.Context) error { return errors.New("interrupted") }

func TestAgentWithItsOwnConfigKeepsIt(t *testing.T) {
	requireRoot(t)
	const own = "/etc/rancher/k3s/agent.yaml"
	l := layout{name: "agent", unit: agentUnitFile, start: "/usr/local/bin/k3s agent --config " + own, files: map[string]string{
		own: "server: https://10.0.0.2:6443\ntoken: secret\nnode-label: [shelf=top]\n",
		serverUnitFile: "[Service]\nExecStart=/usr/local/bin/k3s server --config /etc/rancher/k3s/server.yaml " +
			"--node-taint a=b:NoExecute\n",
		"/etc/rancher/k3s/server.yaml": "token: servers\nnode-label: [role=server]\n",
	}}
	_, finder := l.install(t, "")
	h, err := l.check(t, finder)
	if err != nil || h.K3s.ConfigDir != "/etc/rancher/k3s/server.yaml.d" {
		t.Fatalf("the drop-ins go to %s: %v", h.K3s.ConfigDir, err)
	}
	want := map[string]string{"server": "https://10.0.0.2:6443", "token": "secret", "node-label": "shelf=top"}
	h.Systemd = failingReload{finder.Systemd.(unitFiles)}
	if _, err := h.Prepare(t.Context(), false); err == nil || !maps.Equal(nextStart(t, h, "k3s-agent.service"), want) {
		t.Errorf("after a failed join (%v) it starts with %v", err, nextStart(t, h, "k3s-agent.service"))
	}
	if err := os.WriteFile(filepath.Join(h.Root, own), []byte(l.files[own]+"token: rotated\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want["token"] = "rotated"
	if runHooks(t, h); !maps.Equal(nextStart(t, h, "k3s-agent.service"), want) {
		t.Errorf("after a change it starts with %v", nextStart(t, h, "k3s-agent.service"))
	}
}

// Older releases left a server and a token where the owner could not override them. An upgrade keeps their values,
// also if it is interrupted, and hides them from a reset in a shell.
func TestUpgradeRepairsOlderAdditions(t *testing.T) {
	requireRoot(t)
	for name, files := range map[string]map[string]string{
		"a first server": {serverUnitFile + ".d/suffrage-join.conf": "[Service]\nEnvironment=K3S_URL=https://10.0.0.2:6443\n" +
			"Environment=K3S_TOKEN_FILE=/var/lib/rancher/k3s/server/token\n"},
		"a promoted host": {
			serverUnitFile + ".env":                   "K3S_TOKEN=for-agents\nK3S_URL=https://10.0.0.9:6443\n",
			k3sConfig + ".d/99-suffrage.yaml":         "server: https://10.0.0.2:6443\ncluster-init: false\nnode-ip: 10.0.0.1\n",
			k3sConfig + ".d/suffrage-carried.yaml":    "disable: traefik\ntoken-file: " + k3sConfig + ".d/suffrage-carried/token.0\n",
			k3sConfig + ".d/suffrage-carried/token.0": "secret",
		},
	} {
		l := layout{unit: serverUnitFile, start: quoted("server"), files: files, alone: true}
		_, finder := l.install(t, "")
		h, err := l.check(t, finder)
		if err != nil {
			t.Fatal(err)
		}
		want := nextStart(t, h, h.Unit)
		for _, h.Systemd = range []services.Manager{failingReload{finder.Systemd.(unitFiles)}, finder.Systemd} {
			if _, err = h.Prepare(t.Context(), false); !maps.Equal(nextStart(t, h, h.Unit), want) {
				t.Errorf("%s starts with %v, want %v", name, nextStart(t, h, h.Unit), want)
			}
		}
		shell, readErr := k3sconfig.ReadSettings(filepath.Join(h.Root, h.K3s.ConfigDir))
		if err := errors.Join(err, readErr); err != nil || len(shell["server"])+len(shell["token-file"]) > 0 {
			t.Errorf("%s: a shell sees %v: %v", name, shell, err)
		}
		bootstraptest.Rotate(t, filepath.Join(h.Root, h.Datastore, "member/snap/db"), "rotated")
		if err := os.WriteFile(filepath.Join(h.Root, k3sConfig), []byte("token: rotated\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if runHooks(t, h); nextStart(t, h, h.Unit)["token"] != "rotated" {
			t.Errorf("%s does not get the rotated token", name)
		}
	}
}
