package container

import (
	"slices"
	"testing"
)

func TestOwnersCommandLineStaysAsItIs(t *testing.T) {
	t.Setenv("K3S_URL", "https://192.0.2.9:6443")
	t.Setenv(nodeNameVariable, "first-container")
	const server = "https://192.0.2.1:6443"
	for _, flags := range [][]string{{"--server", server}, {"--server=" + server}, {"-s", server}} {
		r := newRig(t)
		stop := r.startK3s(append(flags, "--debug")...)
		u, err := r.server.K3sUnit(t.Context())
		r.must(err)
		// What a swap writes has to count.
		r.write("config.yaml.d/99-suffrage.yaml", "server: https://192.0.2.2:6443")
		s, err := u.Settings(r.dir + "/config.yaml.d")
		r.must(err)
		if got := s.Last("server").Value; got != "https://192.0.2.2:6443" || !slices.Contains(u.Environment, "K3S_URL="+server) {
			t.Errorf("with %q K3s joins at %s after a swap", flags, got)
		}
		if !slices.Equal(u.Program, r.command("--debug")) {
			t.Errorf("with %q it runs %q", flags, u.Program)
		}
		if name, err := u.NodeName(s); name != "first-container" {
			t.Errorf("the Node is %q: %v", name, err)
		}
		stop()
	}
}

func TestOwnersNodeNameCounts(t *testing.T) {
	t.Setenv(nodeNameVariable, "first-container")
	t.Setenv("K3S_NODE_NAME", "chosen")
	if _, env := adaptCommand([]string{"k3s", "server"}); !slices.Contains(env, "K3S_NODE_NAME=chosen") {
		t.Error("K3S_NODE_NAME was replaced")
	}
}
