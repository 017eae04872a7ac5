package standby

import (
	"errors"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
)

func TestK3sCheck(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	prepared := func(t *testing.T) *rig {
		r := k3sRig(t)
		r.Must(os.Mkdir(r.underRoot(r.Data), 0o750))
		r.Put(r.Data+"/fence.json", "{}\n")
		for _, d := range r.k3sDirectories() {
			r.Must(os.MkdirAll(r.underRoot(d), 0o755))
		}
		for _, s := range r.shippedFiles() {
			r.Put(s.Path, s.Content)
		}
		r.Must(r.Units.Reload(t.Context()))
		for _, u := range []string{agentUnit, "k3s.service", "k3s-agent.service"} {
			r.Must(r.Units.Enable(t.Context(), u, true))
		}
		return r
	}
	if got := prepared(t).amiss(); len(got) > 0 {
		t.Fatalf("a host that lacks nothing: %v", got)
	}
	config := func(text string) func(*rig) {
		return func(r *rig) { r.Put("/etc/rancher/k3s/config.yaml", text) }
	}
	command := func(args string) func(*rig) {
		return func(r *rig) {
			r.Put(dropInDir+"/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s "+args+"\n")
			r.Must(r.Units.Reload(t.Context()))
		}
	}
	for _, tt := range []struct {
		why   string
		do    func(r *rig)
		want  string
		state State
		found string
	}{
		{"an old version", func(r *rig) { r.StageK3s("v1.29.15+k3s1") }, "program ", Wrong, "safe from v1.30.12+k3s1 on"},
		{"no K3s", func(r *rig) { r.Must(os.Remove(r.underRoot("/usr/local/bin/k3s"))) }, "program ", Missing, "there is no /usr/local/bin/k3s"},
		{"one unit only", func(r *rig) {
			r.Must(os.Remove(r.underRoot(dropInDir + "/k3s-agent.service")))
			r.Must(r.Units.Reload(t.Context()))
		}, "unit k3s-agent.service", Missing, "not installed"},
		{"no drop-in", func(r *rig) {
			r.Must(os.Remove(r.underRoot(dropInDir + "/k3s.service.d/suffrage.conf")))
			r.Must(r.Units.Reload(t.Context()))
		}, "unit k3s.service", Missing, "is not there"},
		{"no fence: a boot would start the server", func(r *rig) { r.Must(os.Remove(r.underRoot(r.Data + "/fence.json"))) }, "fence ",
			Missing, "must not start"},
		{"K3s never ran here", func(r *rig) { r.Must(os.RemoveAll(r.underRoot(r.K3s.DataDir))) }, "directory /var/lib/rancher/k3s/server",
			Missing, "226/NAMESPACE"},
		{"a stranger where servers join", func(r *rig) {
			r.Put("/proc/self/net/tcp", "  sl\n   0: 00000000:192B 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        "+
				"0 4711 1 0\n")
		}, "port 100.64.0.4:6443", Wrong, "another process"},
		{"a directory that root without its powers cannot enter", func(r *rig) {
			r.Must(errors.Join(os.Chmod(r.underRoot("/etc/suffrage"), 0o750), os.Chown(r.underRoot("/etc/suffrage"), 4711, 4711)))
		}, "directory /etc/suffrage", Wrong, "cannot read what is in it"},
		{"another node-ip", config("token: x\nnode-ip: [10.0.0.4]\n"), "k3s ", Wrong, "node-ip is 10.0.0.4"},
		{"node-ip in a file and in the unit", command("server --node-ip 100.64.0.9"), "k3s ", Wrong, "k3s.service would not start"},
		{"both names of a flag", command("server -t secret"), "k3s ", Wrong, "rejects -t in k3s.service"},
		{"both names of a flag, for an agent that reads the server's files", func(r *rig) {
			r.Put(dropInDir+"/k3s-agent.service", "[Service]\nExecStart=/usr/local/bin/k3s agent -t secret\n")
			r.Must(os.Remove(r.underRoot(dropInDir + "/k3s-agent.service.d/suffrage.conf")))
			r.Must(r.Units.Reload(t.Context()))
		}, "k3s ", Wrong, "rejects -t in k3s-agent.service"},
		{"neither true nor false", config("token: x\nnode-ip: 100.64.0.4\ncluster-init: maybe\n"), "k3s ", Wrong, "want true or false"},
		{"a drop-in behind Suffrage's", func(r *rig) {
			r.Put("/etc/rancher/k3s/config.yaml.d/own.yaml",
				"server: https://100.64.0.1:6443\n")
		}, "k3s ", Wrong, "/etc/rancher/k3s/config.yaml.d/own.yaml sets server"},
		{"no etcd", config("token: x\nnode-ip: 100.64.0.4\ndisable-etcd: on\n"), "k3s ", Wrong, "disable-etcd is set in /etc/rancher/k3s/config.yaml"},
		{"another data directory", config("token: x\nnode-ip: 100.64.0.4\ndata-dir: /data/k3s\n"), "k3s ", Wrong, "its data directory is /data/k3s by /etc/rancher/k3s/config.yaml"},
		{"a data directory that K3s was not told", func(r *rig) { r.K3s.DataDir = "/data/k3s" }, "k3s ", Wrong, "is /var/lib/rancher/k3s by K3s itself"},
		{"no etcd, on the command line", command("server --disable-etcd"), "k3s ", Wrong, "--disable-etcd"},
		{"and the unit says so too", command("server --disable-etcd"), "unit k3s.service", Wrong, "--disable-etcd"},
		{"no etcd, in a variable", func(r *rig) {
			command("server $FLAGS")(r)
			r.Put(dropInDir+"/k3s.service.env", "FLAGS='--disable traefik --disable-etcd'\n")
		}, "k3s ", Wrong, "--disable-etcd"},
		{"variables that cannot be read", func(r *rig) {
			command("server $FLAGS")(r)
			r.Must(os.MkdirAll(r.underRoot("/etc/default/k3s"), 0o755))
		}, "unit k3s.service", Unknown, "/etc/default/k3s"},
		{"a script hides the flags", func(r *rig) {
			r.Put(dropInDir+"/k3s.service", "[Service]\nExecStart=/opt/start.sh\n")
			r.Must(r.Units.Reload(t.Context()))
		}, "k3s ", Wrong, "flags that Suffrage can read"},
		{"a data directory on the command line", command("server -d /data/k3s"), "k3s ", Wrong, "--data-dir /data/k3s"},
		{"another name", config("token: x\nnode-ip: 100.64.0.4\nnode-name: h9\n"), "k3s ", Wrong, "node-name is h9"},
		{"a hostname with a domain", func(r *rig) { r.Put("/proc/sys/kernel/hostname", "h4.lan\n") }, "k3s ", Wrong, "node-name is h4.lan"},
		{"a suffix", func(r *rig) {
			command("server --with-node-id")(r)
			r.Put("/etc/rancher/node/id", "5e1f0a2b\n")
		}, "k3s ", Wrong, "node-name is h4-5e1f0a2b"},
		{"no token", config("node-ip: 100.64.0.4\n"), "k3s ", Missing, "no token"},
		{"only the token that K3s made up", func(r *rig) {
			config("node-ip: 100.64.0.4\n")(r)
			r.Put("/var/lib/rancher/k3s/server/token", "K10abc::server:x\n")
		}, "k3s ", Missing, "a cluster of its own"},
		{"a first server that an earlier release prepared", func(r *rig) {
			r.Must(errors.Join(os.MkdirAll(r.underRoot(r.Datastore), 0o700), os.Remove(r.underRoot(dropInDir+"/k3s.service.d/"+StartDropIn))))
		}, "k3s ", Missing, "names no other one"},
		{"no YAML", config("a: [\n"), "k3s ", Wrong, "config.yaml"},
		{"an external datastore", config("token: x\nnode-ip: 100.64.0.4\ndatastore-endpoint: x\n"), "k3s ", Wrong, "runs no etcd"},
		{"what only a server knows, on a host that an earlier release prepared", func(r *rig) {
			config("token: x\nnode-ip: 100.64.0.4\nnode-label: [a=b]\ntls-san: [k3s.lan]\nkube-controller-arg: [a=b]\n")(r)
			r.Put(dropInDir+"/k3s-agent.service.d/suffrage.conf",
				"[Unit]\nAssertPathExists=/var/lib/suffrage/fence.json\n[Service]\nExecCondition=test -e /var/lib/suffrage/fence.json\n")
			r.Must(r.Units.Reload(t.Context()))
		}, "k3s ", Wrong, "does not know kube-controller-arg, tls-san"},
		{"K3s's agent reads another file", func(r *rig) { r.Put(dropInDir+"/k3s-agent.service.env", "K3S_CONFIG_FILE=/etc/mine.yaml\n") },
			"k3s ", Wrong, "/etc/mine.yaml, and not the settings"},
		{"so does its server", func(r *rig) {
			r.Put("/etc/mine.yaml", "node-ip: 100.64.0.4\ntoken: secret\n")
			r.Put("/etc/default/k3s", "K3S_CONFIG_FILE=/etc/mine.yaml\n")
		}, "k3s ", Wrong, "K3S_CONFIG_FILE in /etc/default/k3s is /etc/mine.yaml"},
		{"an etcd that corrupts data", func(r *rig) { r.StageK3s("v1.34.1+k3s1") }, "program ", Wrong, "etcd-io/etcd#20271"},
		{"an etcd that loses promotions", func(r *rig) { r.StageK3s("v1.32.3+k3s1") }, "program ", Wrong, "etcd-io/etcd#19563"},
		{"only a comment has the token", func(r *rig) {
			config("node-ip: 100.64.0.4\n")(r)
			r.Put(dropInDir+"/k3s.service.env", "#K3S_TOKEN='x'\n")
		}, "k3s ", Missing, "no token"},
		{"an empty token in a file goes before the variable", func(r *rig) {
			config("node-ip: 100.64.0.4\ntoken: \"\"\n")(r)
			r.Put(dropInDir+"/k3s.service.env", "K3S_TOKEN='x'\n")
		}, "k3s ", Missing, "the token in /etc/rancher/k3s/config.yaml is empty"},
		{"the token's file is not there", config("node-ip: 100.64.0.4\ntoken: x\ntoken-file: /etc/token\n"), "k3s ", Missing, "no token in /etc/token"},
		{"a data directory in the environment", func(r *rig) { r.Put("/etc/sysconfig/k3s", "K3S_DATA_DIR=/data/k3s\n") }, "k3s ", Wrong,
			"is /data/k3s by /etc/sysconfig/k3s"},
		{"a stranger where servers join, on another port", func(r *rig) {
			command("server --https-listen-port 6444")(r)
			r.Put("/proc/self/net/tcp", "  sl\n   0: 00000000:192C 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        "+
				"0 4711 1 0\n")
		}, "port 100.64.0.4:6444", Wrong, "another process"},
		{"a stranger where etcd speaks HTTP", func(r *rig) {
			r.Put("/proc/self/net/tcp", "  sl\n   0: 0100007F:094E 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        "+
				"0 4711 1 0\n")
		}, "port 127.0.0.1:2382", Wrong, "another process"},
		{"two agents' units", func(r *rig) {
			r.Put(dropInDir+"/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s agent\n")
			r.Must(r.Units.Reload(t.Context()))
		}, "k3s ", Wrong, "does not start a server"},
		{"a proxy between the hosts", func(r *rig) {
			r.Put(dropInDir+"/k3s.service.env", "HTTPS_PROXY=http://proxy.lan:3128\nNO_PROXY=localhost,10.0.0.0/8\n")
		}, "k3s ", Wrong, "HTTPS_PROXY in /etc/systemd/system/k3s.service.env sends etcd's connections to 100.64.0.1 through a proxy"},
		{"half of K3s's certificates", func(r *rig) { r.Must(os.MkdirAll(r.underRoot("/var/lib/rancher/k3s/server/tls/etcd"), 0o755)) },
			"certificates ", Wrong, "client.key"},
	} {
		t.Run(tt.why, func(t *testing.T) {
			r := prepared(t)
			tt.do(r)
			got := r.amiss()
			if c := got[tt.want]; c.State != tt.state || !strings.Contains(c.Found, tt.found) {
				t.Errorf("%+v, want %s of %q; all: %v", c, tt.state, tt.found, got)
			}
		})
	}
	// What is said elsewhere than in config.yaml.
	r := prepared(t)
	r.Put("/etc/rancher/k3s/config.yaml", "node-ip: 10.0.0.4\n")
	r.Put("/etc/rancher/k3s/config.yaml.d/10-ip.yaml", "node-ip: 100.64.0.4\nserver: https://100.64.0.1:6443\n")
	r.Put("/etc/rancher/k3s/config.yaml.d/99-suffrage.yaml", "server: https://100.64.0.2:6443\ncluster-init: false\n")
	r.Put("/etc/rancher/k3s/config.yaml.d/local.yaml", "node-label: [a=b]\n")
	server := httptest.NewServer(nil)
	defer server.Close()
	command("server --server " + server.URL + " --node-ip fd00::4 --data-dir=/var/lib/rancher/k3s/ --flannel-backend none")(r)
	r.Put("/etc/default/k3s", "K3S_TOKEN=x\nhttps_proxy=http://proxy.lan:3128\nNO_PROXY=10.0.0.0/8\nno_proxy=100.64.0.0/10\n")
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("a drop-in counts, and so does the environment: %v", got)
	}

	// The order to start refuses a --server that does not answer. A server with a datastore does not need it.
	server.Close()
	if c := r.amiss()["k3s "]; c.State != Wrong || !strings.Contains(c.Found, "--server, which does not answer") {
		t.Errorf("its --server is gone: %+v", c)
	}
	r.Must(os.MkdirAll(r.underRoot(r.Datastore), 0o700))
	if got := r.checkK3sSettings(t.Context()); !Ready(got) {
		t.Errorf("a server whose --server is gone: %v", got)
	}

	// All that is amiss is said at once.
	r = prepared(t)
	r.Put("/etc/x.yaml", "node-name: h9\ndatastore-endpoint: x\n")
	command("server --disable-etcd --config /etc/x.yaml")(r)
	var all []string
	for _, c := range r.checkK3sSettings(t.Context()) {
		all = append(all, c.Found)
	}
	for _, want := range []string{"--disable-etcd", "--config", "node-name is h9", "datastore-endpoint", "no token"} {
		if !strings.Contains(strings.Join(all, "\n"), want) {
			t.Errorf("%q is not said:\n%s", want, strings.Join(all, "\n"))
		}
	}
}

// With vpn-auth K3s's etcd leaves node-ip for the VPN's address in some releases. An unknown one has to work either way.
func TestK3sInVPN(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	for _, tt := range []struct {
		address, version, settings string
		want                       bool
	}{
		{"192.168.1.4", "v1.36.3+k3s1", "vpn-auth: name=tailscale", false},
		{"192.168.1.4", "v1.35.5+k3s1", "vpn-auth-file: /etc/vpn", false},
		{"192.168.1.4", "v1.35.4+k3s1", "vpn-auth: name=tailscale", true},
		{"192.168.1.4", "v1.34.8+k3s1", "vpn-auth: name=tailscale", false},
		{"192.168.1.4", "v1.34.7+k3s1", "vpn-auth: name=tailscale", true},
		{"192.168.1.4", "v1.33.11+k3s1", "vpn-auth: name=tailscale", true},
		{"192.168.1.4", "v1.33.12+k3s1", "vpn-auth: name=tailscale", false},
		{"192.168.1.4", "v1.36.0+k3s1", "vpn-auth: name=tailscale", true},
		{"192.168.1.4", "v1.99.0+k3s1", "vpn-auth: name=tailscale", false},
		{"100.64.0.4", "v1.99.0+k3s1", "vpn-auth: name=tailscale", true},
		{"192.168.1.4", "v1.36.3+k3s1", "", true},
		{"100.64.0.4", "v1.36.3+k3s1", "vpn-auth: name=tailscale", true},
	} {
		r := k3sRig(t)
		r.StageK3s(tt.version)
		r.Entry.Address = netip.MustParseAddr(tt.address)
		r.Put("/etc/rancher/k3s/config.yaml", "token: x\nnode-ip: "+tt.address+"\n"+tt.settings+"\n")
		checks := r.checkK3sSettings(t.Context())
		if Ready(checks) != tt.want || !tt.want && !strings.Contains(checks[0].Found, "vpn-auth") {
			t.Errorf("%+v: %v", tt, checks)
		}
	}
}
