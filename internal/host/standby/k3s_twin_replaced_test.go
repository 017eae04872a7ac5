package standby

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/rules/distro"
)

// runInstaller writes a role's unit and variables as K3s's installer does.
func (r *rig) runInstaller(role, flags, variables string) {
	unit := standbytest.RoleUnits[role]
	r.Put(dropInDir+"/"+unit, standbytest.RenderK3sUnit(unit, role+" "+flags))
	r.Put(dropInDir+"/"+unit+".env", variables)
	r.Must(r.Units.Reload(r.T.Context()))
}

func TestReplacedTwinIsCompared(t *testing.T) {
	type line struct{ flags, variables string }
	const joins = "K3S_URL=https://a:6443\nK3S_TOKEN=hunter2\n"
	for why, tt := range map[string]struct {
		installed, config string
		first, second     line
		want, next        string
	}{
		"the same": {installed: "agent", first: line{"--node-label a=b", "A=1\n"}, second: line{"--node-label=a=b", "A=1\n"}},
		"the flags of a role": {installed: "agent", first: line{"-s https://b:6443 --disable-apiserver-lb", joins},
			second: line{"--token other --disable traefik", ""}},
		"flags in config.yaml": {installed: "agent", config: "node-label: [a=b]\n", first: line{"--node-label a=b", ""}},
		"lost flags and variables": {installed: "agent", first: line{"--node-label a=b", "HTTP_PROXY=hunter2\nK3S_NODE_NAME=n\n"},
			want: "lacks --node-label, K3S_NODE_NAME, HTTP_PROXY"},
		"another value": {installed: "agent", first: line{"--snapshotter a", "A=1\n"}, second: line{"--snapshotter b", "A=hunter2\n"},
			want: "lacks --snapshotter, and differs in A", next: "set that unit's --snapshotter in "},
		"an overridden value": {installed: "agent", config: "snapshotter: a\n", first: line{"--snapshotter a", ""},
			second: line{"--snapshotter b", ""}, want: "lacks --snapshotter"},
		"another config file":     {installed: "agent", first: line{"--config /etc/own.yaml", ""}, want: "lacks --config"},
		"an agent inherits flags": {installed: "server", first: line{"--cluster-init --node-label a=b", ""}, second: line{"", joins}},
		"but not the variables":   {installed: "server", first: line{"", "CONTAINERD_X=1\n"}, want: "lacks CONTAINERD_X"},
		"a server inherits nothing": {installed: "server", second: line{"--docker", ""}, want: "differs in --docker",
			next: "set that unit's --docker in "},
		"many flags of its own": {installed: "agent", first: line{"", "A=1\n"}, want: "lacks A",
			second: line{"--disable a --etcd-snapshot-schedule-cron a --kube-apiserver-arg a --tls-san a --write-kubeconfig-mode 600", ""},
			next:   "set that unit's --disable, --etcd-snapshot-schedule-cron, --kube-apiserver-arg, --tls-san and 1 more in "},
	} {
		other := standbytest.OtherRole(tt.installed)
		for present, code := range map[string]string{other: distro.UnitDiffers, tt.installed: distro.UnitCondition} {
			r := swappedRig(t, tt.installed, present)
			r.Put(standbytest.K3sConfig, "token: secret\n"+tt.config)
			r.Put("/etc/own.yaml", "")
			r.Units.ShowsEnvironmentFiles = true
			r.runInstaller(tt.installed, tt.first.flags, tt.first.variables)
			r.runInstaller(other, tt.second.flags, tt.second.variables)

			p, err := r.FindTwinDifference(t.Context())
			if err != nil || (p == nil) != (tt.want == "") {
				t.Fatalf("%s, as %s: got %+v, %v", why, present, p, err)
			}
			if p == nil {
				continue
			}
			if p.Code != code || !strings.HasSuffix(p.Text, ", it "+tt.want) || !strings.HasPrefix(p.Next, tt.next) {
				t.Errorf("%s, as %s: got %+v", why, present, p)
			}
			mayRestart := present == other && tt.second.variables == "" // otherwise they have to be copied first
			if strings.Contains(p.Next, "systemctl restart") != mayRestart || len(p.Next) > 400 {
				t.Errorf("%s, as %s: the next step is %s", why, present, p.Next)
			}
			if isReady := Ready(r.checkTwin(t.Context())); isReady != (present == other) {
				t.Errorf("%s, as %s: the check passes: %t", why, present, isReady)
			}
		}
	}
}

func TestReplacementsDifferenceEnds(t *testing.T) {
	for how, end := range map[string]func(*rig){
		"the advised commands": func(r *rig) {
			r.Must(os.Rename(r.Path(dropInDir+"/"+serverUnit), r.Path(dropInDir+"/"+serverUnit+".replaced")))
			if r.prepare(); !strings.Contains(r.ReadTwin(serverUnit), "k3s server --docker") {
				t.Errorf("the twin is:\n%s", r.ReadTwin(serverUnit))
			}
			r.WantBoot("server", "afterwards")
		},
		"the owner wants both": func(r *rig) { r.Must(os.Remove(r.Path(twinPath(serverUnit)))) },
		"K3s was reinstalled":  func(r *rig) { r.Must(os.Remove(r.Path(r.MarkerFile()))) },
	} {
		r := swappedRig(t, "agent", "server")
		r.runInstaller("agent", "--docker", "")
		r.runInstaller("server", "", "")
		if r.findReplacedPair().Twin != serverUnit {
			t.Fatal("the twin does not count as replaced")
		}
		if end(r); r.findReplacedPair().Twin != "" {
			t.Errorf("%s: the twin still counts as replaced", how)
		}
	}
}

func TestNewerOfTwoHiddenTwinsCounts(t *testing.T) {
	for _, older := range []string{serverUnit, k3sAgentUnit} {
		r := swappedRig(t, "agent", "server")
		r.InstallK3s("server")
		r.Put(twinPath(k3sAgentUnit), twinHeader)
		r.Must(os.Chtimes(r.Path(twinPath(older)), time.Time{}, time.Unix(1, 0)))
		if p := r.findReplacedPair(); p.Owner != older {
			t.Errorf("with an older %s the pair is %+v", older, p)
		}
	}
}

func TestVariablesWithTheTwinsNameAreNamed(t *testing.T) {
	for _, file := range []string{dropInDir + "/k3s.service.env", "/etc/default/k3s"} {
		for present, isNamed := range map[string]bool{"server": true, "agent": false} {
			r := swappedRig(t, "agent", present)
			r.Units.ShowsEnvironmentFiles = true
			r.runInstaller("agent", "", "K3S_TOKEN=own\nA=1\nB=2")
			r.follow()
			r.Put(file, "A=1\nB=hunter2\nC=3\nK3S_TOKEN=other\nK3S_URL=https://a:6443\n")
			p, err := r.findIgnoredVariables(t.Context())
			if err != nil || (p != nil) != isNamed {
				t.Fatalf("%s as %s: got %+v, %v", file, present, p, err)
			}
			if !isNamed {
				continue
			}
			if !strings.Contains(p.Text, "does not get B, C from "+file+",") {
				t.Errorf("it says %+v", p)
			}

			script := regexp.MustCompile(`sudo (sh -c '.*')`).FindStringSubmatch(p.Next)[1]
			r.Must(exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(script, "/etc/", r.Path("/etc")+"/")).Run())
			twin, err := r.ReadK3sUnit(t.Context(), r.ServerUnit())
			r.Must(err)
			variables, err := twin.Environ()
			if all := strings.Join(variables, " "); err != nil || !hasAll(all, "B=hunter2", "K3S_TOKEN=own") || strings.Contains(all, "a:6443") {
				t.Errorf("after %s K3s gets %v, %v", script, variables, err)
			}
			if p, err := r.findIgnoredVariables(t.Context()); p != nil || err != nil {
				t.Errorf("afterwards it says %+v, %v", p, err)
			}
		}
	}
}
