package k3sconfig

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const ownersConfig = "/etc/rancher/k3s/config.yaml"

func conflictsOf(t *testing.T, u Unit) string {
	t.Helper()
	all, err := u.Obstacles(t.Context(), configDir, "", false)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(fmt.Sprint(all), u.Root, "")
}

func TestConflicts(t *testing.T) {
	for _, tt := range []struct{ config, dropIn, args, want string }{
		{config: "server: a", args: "--server b"},
		{config: "s: a", args: "-s b"},
		{config: "server: a", args: "-s b", want: "change -s in k3s.service to --server, then run: sudo systemctl daemon-reload"},
		{config: "s: a", dropIn: "server: b", want: "change s in " + ownersConfig + " to server"},
		{config: "token: a", args: "-t hunter2", want: "rejects -t in k3s.service together with token in " + ownersConfig},
		{config: "node-ip: 10.0.0.4", dropIn: "node-ip: 10.0.0.5"},
		{config: "node-ip: 10.0.0.4", args: "--node-ip fd00::4"},
		{config: "node-ip: 10.0.0.4", args: "--node-ip 10.0.0.4", want: "remove node-ip in " + ownersConfig},
		{config: "node-ip: 10.0.0.4", dropIn: "node-ip+: 10.0.0.5", want: "adds 10.0.0.5"},
		{args: "--node-ip 10.0.0.4,10.0.0.5", want: "keep one address of each family in --node-ip in k3s.service"},
		{config: "disable-cloud-controller: true", args: "--node-ip 10.0.0.4,10.0.0.5"},
	} {
		files := map[string]string{ownersConfig: tt.config, configDir + "/10.yaml": tt.dropIn, "/etc/default/k3s": "K3S_URL=c"}
		got := conflictsOf(t, unitWith(t, files, strings.Fields("k3s server "+tt.args)...))
		if (got == "[]") != (tt.want == "") || !strings.Contains(got, tt.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

func TestJoinFileKeepsTheOwnersSpelling(t *testing.T) {
	for _, tt := range []struct{ config, args, want string }{
		{"", "--server https://a", "server"},
		{"", "-s https://a", "s"},
		{"s: https://a", "", "s"},
	} {
		u := unitWith(t, map[string]string{ownersConfig: tt.config}, strings.Fields("k3s server "+tt.args)...)
		dir, unit := u.underRoot(configDir), u
		unit.Root, unit.EnvironmentFiles = "", []string{}
		k := Home{Config: dir, Server: func(context.Context) (Unit, error) { return unit, nil }}
		if err := k.PointAt(t.Context(), "https://b", false); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(filepath.Join(dir, joinDropIn))
		if err != nil || !strings.Contains(string(text), "\n"+tt.want+": https://b\n") {
			t.Errorf("%+v: %v\n%s", tt, err, text)
		}
		if got := conflictsOf(t, u); got != "[]" {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

// K3s's agent reads its file together with its own command line.
func TestAgentSettingsFitItsCommandLine(t *testing.T) {
	server := unitWith(t, map[string]string{
		ownersConfig:                 "token: a\ndata-dir: /data\n",
		configDir + "/" + joinDropIn: "server: https://b\nnode-ip: 10.0.0.4\n",
	}, "k3s", "server")
	for args, want := range map[string]string{
		"":                   "data-dir:-/datanode-ip:-10.0.0.4server:-https://btoken:-a",
		"-s x -t y -d z":     "d:-/datanode-ip:-10.0.0.4s:-https://bt:-a",
		"--node-ip 10.0.0.5": "data-dir:-/dataserver:-https://btoken:-a",
		"-i fd00::4":         "data-dir:-/datai:-10.0.0.4server:-https://btoken:-a",
	} {
		text, err := server.AgentSettings(configDir, func(string) bool { return false }, strings.Fields("k3s agent "+args))
		_, keys, _ := strings.Cut(string(text), "\n")
		if got := strings.Join(strings.Fields(keys), ""); err != nil || got != want {
			t.Errorf("k3s agent %s: %v\n%s", args, err, keys)
		}
	}
}
