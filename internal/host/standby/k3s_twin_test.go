package standby

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// installed is a unit as K3s's installer writes it.
const installed = `[Unit]
Description=Lightweight Kubernetes

[Install]
WantedBy=multi-user.target

[Service]
Type=notify
EnvironmentFile=-/etc/default/%N
EnvironmentFile=-/etc/systemd/system/UNIT.env
KillMode=process
ExecStart=/usr/local/bin/k3s \
    COMMAND
`

func k3sFrom(unit, command string) string {
	return strings.NewReplacer("UNIT", unit, "COMMAND", command).Replace(installed)
}

// Prepare makes the unit of K3s that the owner did not install, with the program and the environment of the
// one that he did.
func TestK3sTwin(t *testing.T) {
	for _, tt := range []struct{ there, command, made, starts string }{
		{"k3s.service", "server \\\n\t'--cluster-cidr' \\\n\t'10.9.0.0/16' \\\n", "k3s-agent.service", "k3s agent"},
		{"k3s-agent.service", "agent \\\n\t'--server' \\\n\t'https://10.0.0.1:6443' \\\n\t'--node-label' \\\n\t'room=the attic' \\\n\t'--disable-apiserver-lb' \\\n", "k3s.service", "k3s server '--node-label' 'room=the attic'"},
		{"k3s-agent.service", "agent --server=https://10.0.0.1:6443 -d /data", "k3s.service", "k3s server -d /data"},
	} {
		r := k3sRig(t)
		for _, unit := range []string{"k3s.service", "k3s-agent.service"} {
			r.must(os.Remove(r.underRoot(dropInDir + "/" + unit)))
		}
		r.put(dropInDir+"/"+tt.there, k3sFrom(tt.there, tt.command))
		got := r.k3sTwin()
		if got.unit != tt.made || got.path != byHand.unitDir+"/"+tt.made {
			t.Errorf("%s: it makes %s in %s", tt.there, got.unit, got.path)
		}
		want := twinHeader + dropInDir + "/" + tt.there + ".\n" +
			"[Unit]\nRequiresMountsFor=/var/lib/rancher/k3s\nWants=stop-k3s.service stop-k3s.path\n\n" +
			strings.Replace(k3sFrom(tt.there, ""), "ExecStart=/usr/local/bin/k3s \\\n    ",
				readEmbedded("k3s/twin.conf")+"ExecCondition=test -x /usr/local/bin/k3s\nExecStart=/usr/local/bin/"+tt.starts, 1)
		want = strings.ReplaceAll(want, "%N", strings.TrimSuffix(tt.there, ".service"))
		if diff := cmp.Diff(strings.TrimSpace(want), strings.TrimSpace(got.content)); diff != "" {
			t.Error(diff)
		}
		r.put(dropInDir+"/"+tt.made, "[Service]\n")
		if got := r.k3sTwin(); got.unit != "" {
			t.Errorf("both are installed, and it makes %s", got.unit)
		}
	}
}

// The other unit starts K3s as the owner's does. If that cannot be seen, no command writes one.
func TestTwinStartsK3s(t *testing.T) {
	for start, want := range map[string]string{
		"/bin/sh -c 'exec /usr/local/bin/k3s server --node-ip=`cat /etc/address`'": "",
		"/bin/bash /opt/start.sh server":                                           "",
		"/opt/k3s-start.sh now":                                                    "",
		"/usr/bin/nice -n -5 /usr/local/bin/k3s server --disable traefik":          "/usr/bin/nice -n -5 /usr/local/bin/k3s agent",
		"/usr/local/bin/k3s -d /data server":                                       "/usr/local/bin/k3s -d /data agent",
		"/usr/local/bin/k3s $COMMAND":                                              "/usr/local/bin/k3s agent",
	} {
		r := k3sRig(t)
		r.must(os.Remove(r.underRoot(dropInDir + "/k3s-agent.service")))
		r.put(dropInDir+"/k3s.service", "[Service]\nExecStart="+start+"\n")
		_, err := r.Prepare(t.Context(), true)
		if want != "" {
			if got := r.k3sTwin().content; err != nil || !strings.HasSuffix(got, "test -x /usr/local/bin/k3s\nExecStart="+want+"\n") {
				t.Errorf("%s: %v\n%s", start, err, got)
			}
			continue
		}
		const refusal = "k3s.service hides K3s's flags: let ExecStart= run 'k3s server'"
		if err == nil || !strings.Contains(err.Error(), refusal) || !strings.Contains(r.amiss()["k3s "].Found, refusal) {
			t.Errorf("%s: prepare says %v, and the check %v", start, err, r.amiss()["k3s "])
		}
	}
}

// A host leaves as it came: K3s goes on in its role, and what Suffrage wrote is gone.
func TestK3sStays(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	for _, tt := range []struct {
		there, command string
		serves         bool
	}{{"k3s.service", "server", true}, {"k3s-agent.service", "agent", false}} {
		r := k3sRig(t)
		for _, unit := range []string{"k3s.service", "k3s-agent.service"} {
			r.must(os.Remove(r.underRoot(dropInDir + "/" + unit)))
		}
		r.put(dropInDir+"/"+tt.there, strings.ReplaceAll(k3sFrom(tt.there, tt.command), "\\\n", ""))
		r.must(r.systemd.Reload(t.Context()))
		r.must(r.systemd.Enable(t.Context(), tt.there, true))
		r.systemd.running[tt.there] = true
		if tt.serves {
			r.put(r.Datastore+"/member/wal/0.wal", "votes")
		} else {
			r.put(r.k3sConfigFile(), "node-ip: 100.64.0.4\ntoken: secret\nserver: https://100.64.0.1:6443\n")
		}
		before := r.tree()
		r.K3s.Voters = []string{"100.64.0.1"}
		r.prepare()
		for name, c := range r.amiss() {
			t.Errorf("%s prepared: %s %v", tt.there, name, c)
		}
		if !tt.serves {
			r.put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
		}

		r.K3s.Stays = true
		if _, err := r.Remove(t.Context(), false, func(context.Context) (string, error) { return "voter", nil }); err != nil {
			t.Fatal(err)
		}
		after := slices.DeleteFunc(r.tree(), func(line string) bool { return strings.Contains(line, ".removed-") })
		if diff := cmp.Diff(before, after); diff != "" {
			t.Errorf("%s: left:\n%s", tt.there, diff)
		}
	}
}

// Hosts that an earlier release prepared lack the files for k3s-killall.sh, and must stay standbys.
func TestKillallFilesAreOptional(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.must(os.Remove(r.underRoot(dropInDir + "/k3s.service")))
	r.must(r.systemd.Reload(t.Context()))
	r.prepare()
	files := []string{r.systemd.link(killallUnit), r.underRoot(byHand.unitDir + "/" + killallUnit),
		r.underRoot(dropInDir + "/k3s.service.d/" + killallDropIn), r.underRoot(dropInDir + "/k3s-agent.service.d/" + killallDropIn)}
	for _, file := range files {
		r.must(os.Remove(file))
	}
	r.must(r.systemd.Reload(t.Context()))
	for name, c := range r.amiss() {
		t.Errorf("%s: %v", name, c)
	}

	r.prepare()
	r.must(r.ForgetK3s(t.Context(), false))
	for _, file := range files {
		if _, err := os.Lstat(file); err == nil {
			t.Errorf("%s outlasts K3s's embedded etcd", file)
		}
	}
}

// At a shutdown the agent stops after the server, whatever the server's unit is called.
func TestAgentOutlastsServer(t *testing.T) {
	for _, server := range []string{"k3s.service", "k3s-server.service"} {
		r := k3sRig(t)
		r.Unit = server
		var before []string
		for _, s := range r.shippedFiles() {
			for line := range strings.Lines(s.content) {
				if units, ok := strings.CutPrefix(line, "Before="); ok && strings.Contains(s.path, agentUnit) {
					before = append(before, strings.Fields(units)...)
				}
			}
		}
		if !slices.Contains(before, server) {
			t.Errorf("the agent is ordered before %v, want %s among them", before, server)
		}
	}
}

// "k3s server $ARGS" would get the word agent, and ignore all flags behind it.
func TestK3sTwinNeedsTheRole(t *testing.T) {
	r := k3sRig(t)
	r.must(os.Remove(r.underRoot(dropInDir + "/k3s.service")))
	r.put(dropInDir+"/k3s-agent.service", k3sFrom("k3s-agent.service", "$ARGS"))
	if got := r.k3sTwin(); got.unit != "" {
		t.Errorf("it makes:\n%s", got.content)
	}
}

// Some installers run K3s's agent as k3s.service, and put it beside Suffrage's own units.
func TestK3sUnitsWithOtherNames(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	for _, unit := range []string{"k3s.service", "k3s-agent.service"} {
		r.must(os.Remove(r.underRoot(dropInDir + "/" + unit)))
	}
	r.Unit, r.K3s.AgentUnit = "k3s-server.service", "k3s.service"
	r.put(byHand.unitDir+"/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s agent\n")
	r.must(r.systemd.Reload(t.Context()))
	r.systemd.running["k3s.service"] = true
	r.prepare()
	for name, c := range r.amiss() {
		t.Errorf("%s: %v", name, c)
	}
	for unit, want := range map[string]string{r.Unit: "k3s server", agentUnit: "Before=" + r.Unit, controllerUnit: "WantedBy=" + r.Unit} {
		if text, _, _ := r.systemd.text(unit); !strings.Contains(text, want) {
			t.Errorf("%s lacks %q", unit, want)
		}
	}
}
