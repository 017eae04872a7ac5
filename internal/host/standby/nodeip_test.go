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
		r.Put(dropInDir+"/"+name, "[Service]\nExecStart=/usr/local/bin/k3s "+args+"\n")
	}
	for want, change := range map[string]func(*rig){
		"set --node-ip 100.64.0.4 in k3s.service, and in no file of K3s's, then run: sudo systemctl daemon-reload": func(r *rig) {
			unit(r, "k3s.service", "server --node-ip 10.0.0.4")
		},
		fmt.Sprintf("set --node-ip 100.64.0.4 in k3s-agent.service, and in no file of K3s's, then run: %s", prepareCommand): func(r *rig) {
			r.Must(os.Remove(r.underRoot(dropInDir + "/k3s.service")))
			unit(r, "k3s-agent.service", "agent --node-ip 10.0.0.4")
			r.Put(r.twin().Path, r.twin().Content)
			r.Put(r.MarkerFile(), MarkerText)
		},
		"node-ip: 100.64.0.4 in " + config + ".d/local.yaml": func(r *rig) {
			r.Put(config+".d/local.yaml", "node-ip: 10.0.0.4\n")
		},
		"set node-ip to 100.64.0.4 in " + config + ", and nowhere else": func(r *rig) {
			r.Put(config, "token: x\ni: 10.0.0.4\n")
		},
	} {
		r := k3sRig(t)
		r.Put(config, "token: x\n")
		change(r)
		r.Must(r.Units.Reload(t.Context()))
		checks := r.checkK3sSettings(t.Context())
		if len(checks) != 1 || !strings.HasPrefix(checks[0].Found, "node-ip is 10.0.0.4") || checks[0].Help != want {
			t.Errorf("%+v\nwant the help %q", checks, want)
		}
	}
}
