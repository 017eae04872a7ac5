package host

import (
	"path/filepath"
	"strings"
	"testing"
)

// What K3s's command line must not say, since it goes before every file.
func TestCommandLine(t *testing.T) {
	u := Systemd{Name: "k3s.service", K3s: true, DataDir: "/var/lib/rancher/k3s", Config: "/etc/rancher/k3s/config.yaml.d"}
	for args, want := range map[string]string{
		"k3s server": "",
		"k3s server --node-ip 10.0.0.1 --node-name=h1":      "",
		"k3s server --cluster-init=false":                   "",
		"k3s server --data-dir /var/lib/rancher/k3s/":       "",
		"k3s server --config /etc/rancher/k3s/config.yaml":  "",
		"k3s server --disable-apiserver":                    "", // the owner's own grade
		"k3s server --cluster-init":                         "",
		"k3s server --cluster-init=1":                       "",
		"k3s server --cluster-init=maybe":                   "--cluster-init=maybe",
		"k3s server --server https://h1:6443":               "", // as K3s's installer writes it; an order looks whether it is one that stays
		"k3s server --server=":                              "--server without an address",
		"k3s server --disable-etcd":                         "--disable-etcd",
		"k3s server -d /data":                               "--data-dir /data",
		"k3s server --config=/etc/k3s.yaml":                 "--config /etc/k3s.yaml",
		"k3s server --etcd-arg heartbeat-interval=1 -s=":    "--server without",
		"k3s --debug server --token-file /t --disable-etcd": "--disable-etcd",
		"/opt/start-k3s --disable-etcd":                     "--disable-etcd",
		"sh -e /opt/start-k3s --data-dir /data":             "--data-dir /data",
		"/opt/start-k3s -d /data":                           "--data-dir /data",
		"/opt/start-k3s -t secret -disable-etcd":            "--disable-etcd",
		"bash -l /opt/start-k3s -c /etc/k3s.yaml":           "--config /etc/k3s.yaml",
		"ionice -c 2 env -i A=b /opt/start-k3s -s=":         "--server without",
		"/opt/start-k3s -d --disable-etcd":                  "--disable-etcd",
		"sh -s":                                             "",
		"sh -c /opt/start-k3s":                              "",
	} {
		err := u.Takes(strings.Fields(args))
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "daemon-reload")) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
	// A fence that holds is proven whatever the command line says; a start is not made.
	const fence = "/var/lib/suffrage/fence.json"
	u.Data = filepath.Dir(fence)
	p := properties{loaded: "loaded", assertions: []assertion{{Kind: "AssertPathExists", Negate: true, Param: fence}},
		conditions: []execCommand{{Args: []string{"test", "!", "-e", fence}}},
		starts:     []execCommand{{Args: []string{"k3s", "server", "--disable-etcd"}}}}
	if u.checkObeysFence(p) != nil || u.checkSafeToStart(p) == nil {
		t.Errorf("honours %v, safe %v", u.checkObeysFence(p), u.checkSafeToStart(p))
	}
}
