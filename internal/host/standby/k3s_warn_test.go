package standby

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"suffrage/internal/host/sockets"
)

// k3sKnows installs a K3s that has one flag more than Suffrage knows.
func (r *rig) k3sKnows(flag string) {
	r.Put("/usr/local/bin/k3s", `#!/bin/sh
case $1$4 in
--version) echo 'k3s version v1.37.0+k3s1 (abc)' ;;
server--`+flag+`) echo "flag needs an argument: ${4#-}" ;;
server--silent) ;;
*) echo "flag provided but not defined: ${4#-}" ;;
esac
`)
}

func TestK3sRemarks(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	for _, tt := range []struct {
		args, config string
		state        State
		text         string
	}{
		{"--newer a", "newer: a", "", ""},
		{"", "kublet-arg: a", Warning, "K3s ignores kublet-arg in /etc/rancher/k3s/config.yaml, because it has no such setting: if you meant kubelet-arg"},
		{"--no-deploy traefik", "", Wrong, "k3s.service would not start: K3s does not know --no-deploy in k3s.service"},
		{"--selinux false --docker", "", Warning, "every flag after it: --docker"},
		{"", "silent: a", Warning, "not checked: Suffrage does not know silent"},
	} {
		r := k3sRig(t)
		r.k3sKnows("newer")
		r.Put(dropInDir+"/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s server "+tt.args+"\n")
		r.Put(r.K3sConfigFile(), tt.config)
		r.Must(r.Units.Reload(t.Context()))
		if got := append(r.CheckK3sRemarks(t.Context()), Check{})[0]; got.State != tt.state || !strings.Contains(got.Found+": "+got.Help, tt.text) {
			t.Errorf("%+v: %+v", tt, got)
		}
	}
}

// With log, systemd knows only the parent of the process that listens.
func TestPortOfTheServersChild(t *testing.T) {
	r := k3sRig(t)
	at := netip.MustParseAddrPort("127.0.0.1:2379")
	for pid, parent := range map[string]string{"70": "1", "71": "70", "72": "700"} {
		r.Put("/proc/"+pid+"/stat", pid+" (k3s) S "+parent+strings.Repeat(" 0", 48)+"\n")
		r.Must(os.Mkdir(r.underRoot("/proc/"+pid+"/fd"), 0o700))
		r.Must(os.Symlink("socket:["+pid+"]", r.underRoot("/proc/"+pid+"/fd/3")))
	}
	for inode, want := range map[string]State{"70": OK, "71": OK, "72": Wrong} {
		if got := r.checkPort(serverPort{"clients", at}, []sockets.Listener{{At: at, Inode: inode}}, true, 70, nil); got.State != want {
			t.Errorf("the socket of process %s: %v, want %s", inode, got, want)
		}
	}
}

func TestK3sInAHomeFolder(t *testing.T) {
	r := k3sRig(t)
	r.Must(os.MkdirAll(r.underRoot("/home/large"), 0o755))
	r.Must(os.Symlink("home/large", r.underRoot("/linked")))
	for _, tt := range []struct{ dataDir, unit, want string }{
		{"/homes/k3s", agentUnit, ""},
		{"/home/k3s", agentUnit, "ProtectHome=tmpfs\nBindReadOnlyPaths=-/home/k3s\nBindPaths=-/home/k3s/server\nBindPaths=-/home/k3s/suffrage\n"},
		{"/root/k3s", controllerUnit, "ProtectHome=tmpfs\nBindReadOnlyPaths=-/root/k3s\n"},
		{"/linked/k3s", controllerUnit, "ProtectHome=tmpfs\nBindReadOnlyPaths=-/home/large/k3s\n"},
	} {
		r.K3s.DataDir = tt.dataDir
		got := ""
		for _, s := range r.shippedFiles() {
			if s.Path == dropInDir+"/"+tt.unit+".d/"+homeDropIn {
				_, got, _ = strings.Cut(s.Content, "[Service]\n")
			}
		}
		if got != tt.want {
			t.Errorf("%s, %s: %q, want %q", tt.dataDir, tt.unit, got, tt.want)
		}
	}
}

func TestAgentMayWriteWhereTheDatastoreIsLinked(t *testing.T) {
	r := k3sRig(t)
	if got := r.renderLinkDropIn(); got != "" {
		t.Errorf("without a link: %q", got)
	}
	r.Datastore = "/srv/db/etcd"
	r.Must(os.MkdirAll(r.underRoot("/srv/ssd"), 0o755))
	r.Must(os.Symlink("ssd", r.underRoot("/srv/db")))
	if got := r.renderLinkDropIn(); !strings.HasSuffix(got, "[Service]\nReadWritePaths=-/srv/ssd\n") {
		t.Errorf("with a link: %q", got)
	}
}
