package standby

import (
	"os"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/host/standby/standbytest"
)

// Prepare makes the unit of K3s that the owner did not install, with the program and the environment of the
// one that he did.
func TestK3sTwin(t *testing.T) {
	for _, tt := range []struct{ there, command, made, starts string }{
		{"k3s.service", "server \\\n\t'--cluster-cidr' \\\n\t'10.9.0.0/16' \\\n", "k3s-agent.service", "k3s agent"},
		{"k3s-agent.service", "agent \\\n\t'--server' \\\n\t'https://10.0.0.1:6443' \\\n" +
			"\t'--node-label' \\\n\t'room=the attic' \\\n\t'--disable-apiserver-lb' \\\n",
			"k3s.service", "k3s server --node-label \"room=the attic\""},
		{"k3s-agent.service", "agent --server=https://10.0.0.1:6443 -d /data", "k3s.service", "k3s server -d /data"},
	} {
		r := k3sRig(t)
		for _, unit := range []string{"k3s.service", "k3s-agent.service"} {
			r.Must(os.Remove(r.underRoot(dropInDir + "/" + unit)))
		}
		r.Put(dropInDir+"/"+tt.there, standbytest.RenderK3sUnit(tt.there, tt.command))
		got := r.twin()
		if got.Unit != tt.made || got.Path != byHand.unitDir+"/"+tt.made {
			t.Errorf("%s: it makes %s in %s", tt.there, got.Unit, got.Path)
		}
		name := strings.TrimSuffix(tt.there, ".service")
		if !strings.HasPrefix(got.Content, twinHeader+dropInDir+"/"+tt.there+".\n") || !hasAll(got.Content, "systemctl edit "+tt.there,
			"\nExecStart=/usr/local/bin/"+tt.starts+"\n", "\nEnvironmentFile=-/etc/default/"+name+"\n", "\nKillMode=process\n",
			"\nAfter=var-lib-rancher-k3s.mount", "\nWants=stop-k3s.service stop-k3s.path\n", "\n[Install]\nWantedBy=multi-user.target\n",
			"\nConditionPathExists=|"+dropInDir+"/"+tt.there, r.renderMarkerChecks(dropInDir+"/"+tt.there, "/usr/local/bin/k3s")) {
			t.Errorf("from %s it makes:\n%s", tt.there, got.Content)
		}
		r.Put(dropInDir+"/"+tt.made, "[Service]\n")
		if got := r.twin(); got.Unit != "" {
			t.Errorf("both are installed, and it makes %s", got.Unit)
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
		r.Must(os.Remove(r.underRoot(dropInDir + "/k3s-agent.service")))
		r.Put(dropInDir+"/k3s.service", "[Service]\nExecStart="+start+"\n")
		_, err := r.Prepare(t.Context(), true)
		if want != "" {
			if got := r.twin().Content; err != nil || !hasAll(got, `lacks "/usr/local/bin/k3s-killall.sh"`, "\nExecStart="+want+"\n") {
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

// Hosts that an earlier release prepared lack the files for k3s-killall.sh, and must stay standbys.
func TestKillallFilesAreOptional(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.Must(os.Remove(r.underRoot(dropInDir + "/k3s.service")))
	r.Must(r.Units.Reload(t.Context()))
	r.prepare()
	files := []string{r.Units.Link(KillallUnit), r.underRoot(byHand.unitDir + "/" + KillallUnit),
		r.underRoot(dropInDir + "/k3s.service.d/" + KillallDropIn), r.underRoot(dropInDir + "/k3s-agent.service.d/" + KillallDropIn)}
	for _, file := range files {
		r.Must(os.Remove(file))
	}
	r.Must(r.Units.Reload(t.Context()))
	for name, c := range r.amiss() {
		t.Errorf("%s: %v", name, c)
	}
}

// At a shutdown the agent stops after the server, whatever the server's unit is called.
func TestAgentOutlastsServer(t *testing.T) {
	for _, server := range []string{"k3s.service", "k3s-server.service"} {
		r := k3sRig(t)
		r.Unit = server
		var before []string
		for _, s := range r.shippedFiles() {
			for line := range strings.Lines(s.Content) {
				if units, ok := strings.CutPrefix(line, "Before="); ok && strings.Contains(s.Path, agentUnit) {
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
	r.Must(os.Remove(r.underRoot(dropInDir + "/k3s.service")))
	r.Put(dropInDir+"/k3s-agent.service", standbytest.RenderK3sUnit("k3s-agent.service", "$ARGS"))
	if got := r.twin(); got.Unit != "" {
		t.Errorf("it makes:\n%s", got.Content)
	}
}

// Some installers run K3s's agent as k3s.service, and put it beside Suffrage's own units.
func TestK3sUnitsWithOtherNames(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	for _, unit := range []string{"k3s.service", "k3s-agent.service"} {
		r.Must(os.Remove(r.underRoot(dropInDir + "/" + unit)))
	}
	r.Unit, r.K3s.AgentUnit = "k3s-server.service", "k3s.service"
	r.Put(byHand.unitDir+"/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s agent\n")
	r.Must(r.Units.Reload(t.Context()))
	r.Units.Running["k3s.service"] = true
	r.prepare()
	for name, c := range r.amiss() {
		t.Errorf("%s: %v", name, c)
	}
	for unit, want := range map[string]string{r.Unit: "k3s server", agentUnit: "Before=" + r.Unit, controllerUnit: "WantedBy=" + r.Unit} {
		if text, _, _ := r.Units.Text(unit); !strings.Contains(text, want) {
			t.Errorf("%s lacks %q", unit, want)
		}
	}
}

// An upgrade gives the twin of an older release its marker. K3s starts wherever that is interrupted, and keeps running.
func TestUpgradeAddsTheMarker(t *testing.T) {
	r := swappedRig(t, "agent", "server")
	r.putOlderTwin(serverUnit, "[Service]\nExecStart=/usr/local/bin/k3s server\n")
	r.Must(os.Remove(r.underRoot(r.MarkerFile())))
	r.Units.Running[serverUnit] = true
	if checks := r.checkMarker(); len(checks) > 0 {
		t.Errorf("an older twin lacks %v", checks)
	}

	todo, err := r.PlanPrepare(t.Context())
	r.Must(err)
	for _, a := range todo {
		r.Must(a.Apply(t.Context()))
		r.WantBoot("server", "after "+a.Description)
	}
	if !r.Units.Running[serverUnit] || !r.Units.Running[KillallWatcher] {
		t.Errorf("these run: %v", r.Units.Running)
	}

	r.Must(os.Remove(r.underRoot(r.MarkerFile())))
	r.WantBoot("", "without the marker")
	if len(r.checkMarker()) == 0 {
		t.Error("no check names the missing marker")
	}
}

func hasAll(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}
