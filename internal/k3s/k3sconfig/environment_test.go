package k3sconfig

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A file is read as systemd reads it (src/basic/env-file.c).
func TestEnvironmentFile(t *testing.T) {
	for _, tt := range []struct {
		text string
		want map[string]string
	}{
		{"", nil},
		{"K3S_TOKEN=x", map[string]string{"K3S_TOKEN": "x"}},
		{"#K3S_TOKEN=x\n ; K3S_URL=y\n\nK3S_URL=z\r\n", map[string]string{"K3S_URL": "z"}},
		{"A='it is # one'\nB=\"two \\\"quotes\\\" \\n\"\n", map[string]string{"A": "it is # one", "B": `two "quotes" \n`}},
		{"A=  a b \t\nB=\nC", map[string]string{"A": "a b", "B": ""}},
		{"A=a#b \\\n c\nB='1\n2' \"3\"", map[string]string{"A": "a#b  c", "B": "1\n23"}},
		{"A=it's\nB = b", map[string]string{"A": "it's", "B": "b"}},
		{"A=1\nA=2\nno value\n", map[string]string{"A": "2"}},
		{`A="open`, map[string]string{"A": "open"}},
	} {
		e := environment{}
		e.addFile(tt.text, "file")
		var got map[string]string
		for name, v := range e {
			if got == nil {
				got = map[string]string{}
			}
			got[name] = v.Value
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%q:\n%s", tt.text, diff)
		}
	}
}

func FuzzEnvironmentFile(f *testing.F) {
	f.Add("A='x'\\\nB=\"\\")
	f.Fuzz(func(t *testing.T, text string) {
		e := environment{}
		e.addFile(text, "")
		for name, v := range e {
			if len(name)+len(v.Value) > len(text) {
				t.Errorf("%q is longer than the file: %q", name, v.Value)
			}
		}
	})
}

// unitWith is a server's unit in a folder with these files.
func unitWith(t *testing.T, files map[string]string, program ...string) Unit {
	t.Helper()
	root := t.TempDir()
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(root, path)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, path), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Unit{Name: "k3s.service", Root: root, Program: program}
}

const configDir = "/etc/rancher/k3s/config.yaml.d"

// The command line goes before files, and files before the environment, of which the last
// file counts.
func TestK3sUnitSettings(t *testing.T) {
	u := unitWith(t, map[string]string{
		"/etc/k3s.yaml":                       "token: \"\"\nserver: https://10.0.0.1:6443\n",
		"/etc/default/k3s":                    "K3S_TOKEN=a\nK3S_DATA_DIR=/one\nK3S_NODE_NAME=h1\n",
		"/etc/sysconfig/k3s":                  "K3S_DATA_DIR=/two\n",
		"/etc/systemd/system/k3s.service.env": "K3S_DATA_DIR='/three'\nK3S_CONFIG_FILE=/etc/k3s.yaml\n",
		"/etc/mine.env":                       "K3S_NODE_NAME=mine\n",
	}, "k3s", "server", "--server", "https://10.0.0.2:6443", "--config", "/etc/x.yaml")
	check := func(flag, want string) {
		t.Helper()
		s, err := u.Settings(configDir)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Last(flag).Value; got != want {
			t.Errorf("%s is %q, want %q", flag, got, want)
		}
	}
	check("token", "") // also where the variable has one
	check("server", "https://10.0.0.2:6443")
	check("data-dir", "/three")
	check("node-name", "h1")
	check("config", "/etc/k3s.yaml")
	u.Environment, u.EnvironmentFiles = []string{"K3S_DATA_DIR=/own"}, []string{"/etc/mine.env", "/etc/none.env"}
	check("data-dir", "/own")
	check("node-name", "mine")
}

func TestSettingsFollowTheChosenFile(t *testing.T) {
	for _, tc := range []struct{ flag, variable, want string }{
		{"--debug", "", "usual"},
		{"--config=/srv/flag.yaml", "", "flag"},
		{"--config=/srv/flag.yaml", "/srv/variable.yaml", "variable"},
		{"--debug", "/var/lib/suffrage/" + AgentFile, "usual"},
	} {
		u := unitWith(t, map[string]string{
			"/etc/rancher/k3s/config.yaml": "node-name: usual\n",
			"/srv/flag.yaml.d/1.yaml":      "node-name: flag\n",
			"/srv/variable.yaml":           "node-name: variable\n",
			"/etc/default/k3s":             "K3S_CONFIG_FILE=" + tc.variable,
		}, "k3s", "server", tc.flag)
		if s, err := u.Settings(configDir); err != nil || s.Last("node-name").Value != tc.want {
			t.Errorf("%+v: read %v, %v", tc, s["node-name"], err)
		}
	}
}
