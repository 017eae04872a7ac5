package standby

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// K3s adds a node-ip in a file to the one in its unit, and then does not start. The Ansible role writes
// such a file if the help begins with "node-ip: ".
func TestNodeIPHelpNamesThePlace(t *testing.T) {
	const config = "/etc/rancher/k3s/config.yaml"
	unit := func(r *rig, name, args string) {
		r.put(dropInDir+"/"+name, "[Service]\nExecStart=/usr/local/bin/k3s "+args+"\n")
	}
	for want, change := range map[string]func(*rig){
		"set --node-ip 100.64.0.4 in k3s.service, and in no file of K3s's, then run: sudo systemctl daemon-reload": func(r *rig) {
			unit(r, "k3s.service", "server --node-ip 10.0.0.4")
		},
		fmt.Sprintf("set --node-ip 100.64.0.4 in k3s-agent.service, and in no file of K3s's, then run: %s", prepareCommand): func(r *rig) {
			r.must(os.Remove(r.underRoot(dropInDir + "/k3s.service")))
			unit(r, "k3s-agent.service", "agent --node-ip 10.0.0.4")
			r.put(r.k3sTwin().path, r.k3sTwin().content)
			r.put(r.markerFile(), markerText)
		},
		"node-ip: 100.64.0.4 in " + config + ".d/local.yaml": func(r *rig) {
			r.put(config+".d/local.yaml", "node-ip: 10.0.0.4\n")
		},
		"set node-ip to 100.64.0.4 in " + config + ", and nowhere else": func(r *rig) {
			r.put(config, "token: x\ni: 10.0.0.4\n")
		},
	} {
		r := k3sRig(t)
		r.put(config, "token: x\n")
		change(r)
		r.must(r.systemd.Reload(t.Context()))
		checks := r.checkK3sSettings(t.Context())
		if len(checks) != 1 || !strings.HasPrefix(checks[0].Found, "node-ip is 10.0.0.4") || checks[0].Help != want {
			t.Errorf("%+v\nwant the help %q", checks, want)
		}
	}
}
