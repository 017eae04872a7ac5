package standby

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
)

func TestNodeIPWarning(t *testing.T) {
	const config = "/etc/rancher/k3s/config.yaml"
	unit := func(r *rig, name, text string) { r.Put(dropInDir+"/"+name, "[Service]\n"+text+"\n") }
	for _, tt := range []struct {
		why    string
		change func(*rig)
		warns  bool
	}{
		{"no node-ip", func(*rig) {}, true},
		{"K3s uses Suffrage's etcd", func(r *rig) { r.K3s, r.Unit = nil, memberUnit }, true},
		{"no virtual IP", func(r *rig) { r.Address = false }, false},
		{"no K3s", func(r *rig) { r.Host = newRig(t).Host; r.Address = true }, false},
		{"no systemd", func(r *rig) { r.Units.Err = fs.ErrNotExist }, false},
		{"node-ip in a drop-in", func(r *rig) { r.Put(config+".d/ip.yaml", "node-ip: 100.64.0.4\n") }, false},
		{"node-ip as a flag", func(r *rig) { unit(r, "k3s.service", "ExecStart=k3s server -i 100.64.0.4") }, false},
		{"only the server has it, and the agent runs", func(r *rig) {
			unit(r, "k3s.service", "ExecStart=k3s server -i 100.64.0.4")
			r.Units.Running["k3s-agent.service"] = true
		}, true},
		{"the agent gets the server's settings at its next start", func(r *rig) {
			unit(r, "k3s.service", "ExecStart=k3s server -i 100.64.0.4")
			unit(r, "k3s-agent.service", "ExecStart=k3s agent\nEnvironment=K3S_CONFIG_FILE="+r.Data+"/"+agentFile)
			r.Units.Running["k3s-agent.service"] = true
		}, false},
		{"the agent runs with a file of its own", func(r *rig) {
			unit(r, "k3s-agent.service", "ExecStart=k3s agent\nEnvironment=K3S_CONFIG_FILE=/etc/agent.yaml")
			r.Put("/etc/agent.yaml", "node-ip: [100.64.0.4]\n")
			r.Units.Running["k3s-agent.service"] = true
		}, false},
	} {
		r := k3sRig(t)
		r.Address = true
		r.Put(config, "token: secret\n")
		tt.change(r)
		if got := r.NodeIPWarning(t.Context()); (got != "") != tt.warns || tt.warns && !strings.Contains(got, "Set node-ip in "+config+" ") {
			t.Errorf("%s: %q; want a warning: %v", tt.why, got, tt.warns)
		}
	}
}

// A new virtual IP needs node-ip. A host that has one already is still prepared.
func TestVirtualIPRequiresNodeIP(t *testing.T) {
	r := k3sRig(t)
	r.Address = true
	r.Put(r.K3sConfigFile(), "token: secret\n")
	if _, err := r.Prepare(t.Context(), true); err == nil || !strings.Contains(err.Error(), "has no node-ip") {
		t.Errorf("a new virtual IP: %v", err)
	}
	r.Put(dropInDir+"/"+addressUnit+".d/suffrage.conf", "# of an earlier release\n")
	if _, err := r.Prepare(t.Context(), true); err != nil {
		t.Errorf("a virtual IP that runs: %v", err)
	}
}

func TestNodeIPHelpKeepsDualStack(t *testing.T) {
	for given, want := range map[string]string{
		"10.0.0.4":            "100.64.0.4",
		"10.0.0.4,fd00::4":    "100.64.0.4,fd00::4",
		"[fd00::4, 10.0.0.4]": "100.64.0.4,fd00::4",
	} {
		r := k3sRig(t)
		r.Put("/etc/rancher/k3s/config.yaml", "token: x\nnode-ip: "+given+"\n")
		if got := r.amiss()["k3s "].Help; got != "node-ip: "+want+" in /etc/rancher/k3s/config.yaml" {
			t.Errorf("node-ip %s: the help is %q, want %s", given, got, want)
		}
	}
}

func TestDualStackNeedsNodeIP(t *testing.T) {
	r := k3sRig(t)
	r.Put("/etc/rancher/k3s/config.yaml", "token: x\ncluster-cidr: 10.42.0.0/16,fd00::/56\n")
	if got := fmt.Sprint(r.checkK3sSettings(t.Context())); !strings.Contains(got, "K3s is dual-stack and has no node-ip") {
		t.Errorf("the checks are %s", got)
	}
}
