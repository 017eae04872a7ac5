package k3sconfig

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestCommandExpandsVariables(t *testing.T) {
	files := map[string]string{
		"/etc/k3s.d/1.env": "FLAGS=--cluster-init\nDIR=/one\n",
		"/etc/k3s.d/2.env": "FLAGS=\"--disable traefik  --node-label='room=the attic' a\\ b ''\"\n",
	}
	for _, tt := range []struct{ written, want []string }{
		{[]string{"$FLAGS"}, []string{"--disable", "traefik", "--node-label=room=the attic", "a b", ""}}, // the later file counts
		{[]string{"--data-dir=${DIR}/k3s"}, []string{"--data-dir=/one/k3s"}},                             // a file counts more than Environment=
		{[]string{"$OWN", "${OWN}"}, []string{"-t", "x", "-t x"}},
		{[]string{"$UNSET", "${UNSET}"}, []string{""}},
		{[]string{"--token=a$DIR", "$${DIR}", "${DIR"}, []string{"--token=a$DIR", "${DIR}", "${DIR"}},
	} {
		u := unitWith(t, files, tt.written...)
		u.Environment, u.EnvironmentFiles = []string{"OWN=-t x", "DIR=/own"}, []string{"/etc/k3s.d/*.env", "/etc/none"}
		if got, err := u.Command(); err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%q: %q, %v, want %q", tt.written, got, err, tt.want)
		}
	}
}

// systemd does not start a unit that lacks a file without "-".
func TestCommandNeedsItsFiles(t *testing.T) {
	u := unitWith(t, nil, "k3s", "server", "$FLAGS")
	u.EnvironmentFiles = []string{"/etc/k3s.env"}
	u.RequiredFiles = u.EnvironmentFiles
	if _, err := u.Command(); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "/etc/k3s.env") {
		t.Errorf("without its file: %v", err)
	}
}

func TestElectionTimeout(t *testing.T) {
	for _, tt := range []struct {
		config, flags string
		want          time.Duration
	}{
		{"etcd-arg: [heartbeat-interval=100]", "", 0},
		{"etcd-arg: [election-timeout=1000]", "", time.Second},
		{"etcd-arg: [election-timeout=1000]", "--etcd-arg --election-timeout=10000", 10 * time.Second},
		{"etcd-arg: election-timeout=soon", "", 0},
		{"etcd-arg: election-timeout=99999999", "", 0}, // etcd does not start with it
	} {
		u := unitWith(t, map[string]string{"/etc/rancher/k3s/config.yaml": tt.config}, "k3s", "server", "$FLAGS")
		u.Environment = []string{"FLAGS=" + tt.flags}
		if s, err := u.Settings(configDir); err != nil || s.ElectionTimeout() != tt.want {
			t.Errorf("%+v: %v, %v", tt, s.ElectionTimeout(), err)
		}
	}
}

func TestK3sRole(t *testing.T) {
	for command, want := range map[string]string{
		"/usr/local/bin/k3s|server|--node-name|agent": ServerRole,
		"/opt/bin/k3s-arm64|--debug|-d|/data|agent":   AgentRole,
		"/usr/bin/nice|-n|5|/usr/bin/k3s|server":      ServerRole,
		"/bin/sh|-c|k3s server --cluster-init":        "",
		"/usr/local/bin/k3s-start.sh":                 "",
		"/usr/bin/k3s|kubectl|logs|server":            "",
		"/usr/bin/minio|server":                       "",
	} {
		if got := RoleOf(strings.Split(command, "|")); got != want {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
}
