package standby

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"suffrage/membership/host"
)

// A host leaves in its present role, and a boot starts K3s in that role alone.
func TestLeaveInPresentRole(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	units := map[string]string{"server": "k3s.service", "agent": "k3s-agent.service"}
	for _, tt := range []struct{ installed, present string }{{"server", "agent"}, {"agent", "server"}, {"agent", "agent"}} {
		t.Run(tt.installed+" leaves as "+tt.present, func(t *testing.T) {
			r := k3sRig(t)
			for _, unit := range units {
				r.must(os.Remove(r.underRoot(dropInDir + "/" + unit)))
			}
			r.put(dropInDir+"/"+units[tt.installed], "[Service]\nExecStart=/usr/local/bin/k3s "+tt.installed+" --flannel-iface eth1\n")
			r.put(r.k3sConfigFile(), "token: secret\ndisable: [traefik]\n")
			r.must(r.systemd.Enable(t.Context(), units[tt.installed], true))
			r.prepare() // with a fence
			r.put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
			carried := []string{r.K3s.ConfigDir + "/suffrage-carried.yaml", r.K3s.ConfigDir + "/suffrage-carried/agent-token.0", r.K3s.DataDir + "/server/manifests/app.yaml"}
			r.put(carried[0], "agent-token-file: "+carried[1]+"\n")
			r.put(carried[1], "hunter2")
			r.put(carried[2], "hunter3")
			r.put(r.K3s.ConfigDir+"/suffrage-carried/receipt.json", `{"operation":"op","manifests":{"app.yaml":"`+fmt.Sprintf("%x", sha256.Sum256([]byte("hunter3")))+`"}}`)
			if tt.installed == "server" {
				r.put(r.K3s.DataDir+"/server/tls/server-ca.key", "key")
			}
			if tt.present == "server" {
				r.put(r.Datastore+"/member/wal/0.wal", "votes")
				r.must(os.Remove(r.underRoot(r.Data + "/fence.json")))
			}
			r.put(r.K3s.DataDir+"/agent/server-ca.crt", "ca")
			r.K3s.Stays = true
			did, err := r.Remove(t.Context(), false, func(context.Context) (string, error) { return "", nil })
			r.must(err)

			for role, name := range units {
				u, err := r.readK3sUnit(t.Context(), host.Systemd{Name: name})
				r.must(err)
				if (u.Enabled == "enabled") != (role == tt.present) {
					t.Errorf("%s is %q", name, u.Enabled)
				}
				if role != tt.present {
					continue
				}
				if text, _, _ := r.systemd.text(name); host.K3sRole(u.Program) != role || strings.Contains(text, "fence.json") {
					t.Errorf("%s is:\n%s", name, text)
				}
				u.EnvironmentFiles = r.unitLines(name, "EnvironmentFile=-")
				s, err := u.Settings(r.K3s.ConfigDir)
				if file := s.Last("config").Value; file != "" {
					s, err = u.Settings(file + ".d")
				}
				if err != nil || s.Last("token").Value != "secret" || s.Last("server").Value == "" || len(s["flannel-iface"]) != 1 || (len(s["disable"]) > 0) != (role == "server") {
					t.Errorf("%s starts with %v, %v", name, s, err)
				}
			}
			for _, file := range carried {
				if _, err := os.Stat(r.underRoot(file)); (err == nil) != (tt.present == "server") {
					t.Errorf("carried %s: %v", file, err)
				}
			}
			if !strings.Contains(strings.Join(did, "\n"), " "+carried[0]) {
				t.Errorf("it does not name the carried settings: %q", did)
			}
			if warns := strings.Contains(strings.Join(did, "\n"), "CA keys"); warns != (tt.installed == "server") {
				t.Errorf("it says %q", did)
			}
		})
	}
}

// leave removes Suffrage as the command leave does, and returns what it says.
func (r *rig) leave() string {
	r.K3s.Stays = true
	did, err := r.Remove(r.t.Context(), false, func(context.Context) (string, error) { return "", nil })
	r.must(err)
	return strings.Join(did, "\n")
}

// The server of the owner's settings may have lost its vote long ago.
func TestAgentKeepsItsServerAfterLeaving(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	const present = "server: https://100.64.0.2:6443\n"
	for owners, stays := range map[string]bool{"": true, "server: https://100.64.0.1:6443\n": true, present: false} {
		r := k3sRig(t)
		r.must(os.Remove(r.underRoot(dropInDir + "/k3s.service")))
		r.put(r.k3sConfigFile(), "token: secret\n"+owners)
		r.put(r.K3s.DataDir+"/agent/server-ca.crt", "ca")
		r.prepare()
		file := r.K3s.ConfigDir + "/99-suffrage.yaml"
		r.put(file, present)
		said := r.leave()
		if _, err := os.Stat(r.underRoot(file)); (err == nil) != stays || strings.Contains(said, "leave "+file) != stays {
			t.Errorf("the owner has %q: %v, and it says:\n%s", owners, err, said)
		}
	}
}

func TestServerThatNeverMovedLosesSuffragesServer(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.put(r.Datastore+"/member/wal/0.wal", "votes")
	r.prepare()
	r.put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
	r.leave()
	if left, _ := os.ReadDir(r.underRoot(r.K3s.ConfigDir)); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}

func TestLeaveSaysHowToEndAStepDown(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.put(r.Datastore+"/member/wal/0.wal", "votes")
	r.prepare()
	r.put(r.K3s.ConfigDir+"/99-suffrage-grade.yaml", "disable-apiserver: true\n")
	if said := r.leave(); !strings.Contains(said, "kubectl uncordon "+r.Entry.Name) {
		t.Errorf("it says:\n%s", said)
	}
}

// Suffrage's agent restarts when K3s is uninstalled. Between two starts it has no process.
func TestLeaveStopsAnAgentThatWaitsForItsRestart(t *testing.T) {
	if said := swappedRig(t, "agent", "agent").leave(); !strings.Contains(said, "stop "+agentUnit) {
		t.Errorf("it says:\n%s", said)
	}
}
