package compose

import (
	"strings"
	"testing"
)

func TestSetupRefusesTailscaleInUserspaceMode(t *testing.T) {
	const (
		joins   = "network_mode: 'service:ts'"
		setIt   = "Set TS_USERSPACE=false"
		dropTun = "Take --tun=userspace-networking out"
	)
	for _, tt := range []struct{ why, k3s, tailscale, want string }{
		{"the image's default", joins, "", setIt},
		{"switched on", joins, "environment: {TS_USERSPACE: 'true'}", setIt},
		{"from the owner's shell", joins, "environment: [TS_USERSPACE]", setIt},
		{"the sidecar joins K3s's network", "", "network_mode: 'service:k3s'", setIt},
		{"both on the host's network", "network_mode: host", "network_mode: host", setIt},
		{"a flag", joins, "command: tailscaled --tun=userspace-networking", dropTun},
		{"a flag in a variable", joins, "environment: [TS_USERSPACE=0, TS_TAILSCALED_EXTRA_ARGS=--tun=userspace-networking]", dropTun},
		{"switched off", joins, "environment: {TS_USERSPACE: false}", ""},
		{"switched off in a file", joins, "env_file: ts.env", ""},
		{"tailscaled's own default", joins, "command: tailscaled", ""},
		{"another network", "network_mode: host", "", ""},
	} {
		dir := newProject(t, "ts.env", "TS_USERSPACE=false\n", "compose.yaml",
			"services: {k3s: {image: rancher/k3s, command: server, "+tt.k3s+"}, ts: {image: tailscale/tailscale, "+tt.tailscale+"}}")
		_, err := Setup(Options{Dir: dir, Etc: archive(t)})
		if (err != nil) != (tt.want != "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.why, err, tt.want)
		}
		if err != nil && content(dir, "compose.override.yaml") != "" {
			t.Errorf("%s: it has written its file", tt.why)
		}
	}
}
