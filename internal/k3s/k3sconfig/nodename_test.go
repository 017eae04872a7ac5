package k3sconfig

import (
	"strings"
	"testing"
)

func TestNodeName(t *testing.T) {
	for _, tt := range []struct{ flags, id, want string }{
		{"", "", "pi.home.example"},
		{"--node-name Pi-Server1", "5e1f0a2b", "pi-server1"},
		{"--with-node-id --node-name h1", "5e1f0a2b", "h1-5e1f0a2b"},
		{"--with-node-id=false", "5e1f0a2b", "pi.home.example"},
		{"--with-node-id", "", ""},
	} {
		files := map[string]string{hostnameFile: "Pi.home.example\n"}
		if tt.id != "" {
			files[nodeIDFile] = tt.id + "\n"
		}
		u := unitWith(t, files, strings.Fields("k3s server "+tt.flags)...)
		s, err := u.Settings(configDir)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := u.NodeName(s); got != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%+v: %q, %v", tt, got, err)
		}
	}
}
