package leaving

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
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
				r.Must(os.Remove(r.Path(dropInDir + "/" + unit)))
			}
			r.Put(dropInDir+"/"+units[tt.installed], "[Service]\nExecStart=/usr/local/bin/k3s "+tt.installed+" --flannel-iface eth1\n")
			r.Put(r.K3sConfigFile(), "token: secret\ndisable: [traefik]\n")
			r.Must(r.Units.Enable(t.Context(), units[tt.installed], true))
			r.prepare() // with a fence
			r.Put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
			carried := []string{r.K3s.ConfigDir + "/suffrage-carried.yaml", r.K3s.ConfigDir + "/suffrage-carried/agent-token.0",
				r.K3s.DataDir + "/server/manifests/app.yaml", r.K3s.ConfigDir + "/suffrage-carried.env"}
			r.Put(carried[3], "K3S_FLANNEL_VXLAN_PORT=4789\n")
			r.Put(carried[0], "agent-token-file: "+carried[1]+"\n")
			r.Put(carried[1], "hunter2")
			r.Put(carried[2], "hunter3")
			r.Put(r.K3s.ConfigDir+"/suffrage-carried/receipt.json",
				`{"operation":"op","manifests":{"app.yaml":"`+fmt.Sprintf("%x", sha256.Sum256([]byte("hunter3")))+`"}}`)
			if tt.installed == "server" {
				r.Put(r.K3s.DataDir+"/server/tls/server-ca.key", "key")
			}
			if tt.present == "server" {
				r.Put(r.Datastore+"/member/wal/0.wal", "votes")
				r.Must(os.Remove(r.Path(r.Data + "/fence.json")))
			}
			r.Put(r.K3s.DataDir+"/agent/server-ca.crt", "ca")
			r.KeepsK3sRole = true
			did, err := r.Remove(t.Context(), false, func(context.Context) (string, error) { return "", nil })
			r.Must(err)

			for role, name := range units {
				u, err := r.ReadK3sUnit(t.Context(), host.Systemd{Name: name})
				r.Must(err)
				if (u.Enabled == "enabled") != (role == tt.present) {
					t.Errorf("%s is %q", name, u.Enabled)
				}
				if role != tt.present {
					continue
				}
				if text, _, _ := r.Units.Text(name); strings.Contains(text, "EnvironmentFile=-"+carried[3]) != (role == "server") {
					t.Errorf("only a server reads the carried variables, and %s is:\n%s", name, text)
				}
				if text, _, _ := r.Units.Text(name); k3sconfig.RoleOf(u.Program) != role || strings.Contains(text, "fence.json") {
					t.Errorf("%s is:\n%s", name, text)
				}
				u.EnvironmentFiles = r.UnitLines(name, "EnvironmentFile=-")
				s, err := u.Settings(r.K3s.ConfigDir)
				if file := s.Last("config").Value; file != "" {
					s, err = u.Settings(file + ".d")
				}
				if err != nil || s.Last("token").Value != "secret" || s.Last("server").Value == "" || len(s["flannel-iface"]) != 1 ||
					(len(s["disable"]) > 0) != (role == "server") {
					t.Errorf("%s starts with %v, %v", name, s, err)
				}
			}
			for _, file := range carried {
				if _, err := os.Stat(r.Path(file)); (err == nil) != (tt.present == "server") {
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
	r.KeepsK3sRole = true
	did, err := r.Remove(r.T.Context(), false, func(context.Context) (string, error) { return "", nil })
	r.Must(err)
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
		r.Must(os.Remove(r.Path(dropInDir + "/k3s.service")))
		r.Put(r.K3sConfigFile(), "token: secret\n"+owners)
		r.Put(r.K3s.DataDir+"/agent/server-ca.crt", "ca")
		r.prepare()
		file := r.K3s.ConfigDir + "/99-suffrage.yaml"
		r.Put(file, present)
		said := r.leave()
		if _, err := os.Stat(r.Path(file)); (err == nil) != stays || strings.Contains(said, "leave "+file) != stays {
			t.Errorf("the owner has %q: %v, and it says:\n%s", owners, err, said)
		}
	}
}

func TestServerThatNeverMovedLosesSuffragesServer(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.Put(r.Datastore+"/member/wal/0.wal", "votes")
	r.prepare()
	r.Put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
	r.leave()
	if left, _ := os.ReadDir(r.Path(r.K3s.ConfigDir)); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}

func TestServerThatNeverMovedKeepsItsAddress(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.Put(r.Datastore+"/member/wal/0.wal", "votes")
	r.Put(r.K3sConfigFile(), "token: secret\n")
	r.prepare()
	file := r.K3s.ConfigDir + "/99-suffrage.yaml"
	r.Put(file, "server: https://100.64.0.1:6443\nnode-ip: 100.64.0.4\n")

	said := r.leave()
	s, err := r.K3sServerSettings(t.Context())
	if err != nil || s.Last("node-ip").Value != "100.64.0.4" || s.Last("server").Value != "" {
		t.Errorf("K3s starts with %v, %v", s, err)
	}
	if !strings.Contains(said, "leave "+file+": K3s's server needs it for node-ip\n") {
		t.Errorf("it says:\n%s", said)
	}
}

func TestLeaveNamesAServerThatIsGone(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	const owners, override = "https://100.64.0.1:6443", "server: https://100.64.0.2:6443\n"
	for _, tt := range []struct {
		why, dropIn, record string
		isGone              bool
	}{
		{"Suffrage overrides it", override, `{}`, true},
		{"it has lost its vote", "", `{"former": ["100.64.0.1"]}`, true},
		{"it votes", "", `{"voters": ["100.64.0.1"], "former": ["100.64.0.3"]}`, false},
		{"it votes, and was overridden while it was down", override, `{"voters": ["100.64.0.1"]}`, false},
	} {
		r := k3sRig(t)
		r.Put(r.Datastore+"/member/wal/0.wal", "votes")
		r.Put(r.K3sConfigFile(), "token: secret\nserver: "+owners+"\n")
		r.prepare()
		r.Put(r.K3s.ConfigDir+"/99-suffrage.yaml", tt.dropIn)
		r.Put(r.K3s.ConfigDir+"/"+additions.RecordFile, tt.record)
		if said := r.leave(); strings.Contains(said, WarningPrefix+owners+" in "+r.K3sConfigFile()) != tt.isGone {
			t.Errorf("%s, and leave says:\n%s", tt.why, said)
		}
	}
}

// addServersToken gives a promoted host these settings of its owner, and Suffrage's additions with the servers' token.
func addServersToken(r *rig, owners string) {
	r.Put(r.K3sConfigFile(), owners)
	r.Put(r.K3s.DataDir+"/server/token", "servers\n")
	r.Put(r.K3s.ConfigDir+"/99-suffrage.yaml",
		"server: https://100.64.0.1:6443\ncluster-init: false\ntoken-file: "+r.K3s.DataDir+"/server/token\n")
}

func TestLeaveSaysHowToEndAStepDown(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: what K3s has is root's")
	}
	r := k3sRig(t)
	r.Put(r.Datastore+"/member/wal/0.wal", "votes")
	r.prepare()
	r.Put(r.K3s.ConfigDir+"/99-suffrage-grade.yaml", "disable-apiserver: true\n")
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
			r.Must(os.Remove(r.Path(dropInDir + "/" + unit)))
		}
		r.Put(dropInDir+"/"+tt.there, strings.ReplaceAll(standbytest.RenderK3sUnit(tt.there, tt.command), "\\\n", ""))
		r.Must(r.Units.Reload(t.Context()))
		r.Must(r.Units.Enable(t.Context(), tt.there, true))
		r.Units.Running[tt.there] = true
		if tt.serves {
			r.Put(r.Datastore+"/member/wal/0.wal", "votes")
		} else {
			r.Put(r.K3sConfigFile(), "node-ip: 100.64.0.4\ntoken: secret\nserver: https://100.64.0.1:6443\n")
		}
		before := r.Tree()
		r.K3s.Voters = []string{"100.64.0.1"}
		r.prepare()
		for name, c := range r.amiss() {
			t.Errorf("%s prepared: %s %v", tt.there, name, c)
		}
		if !tt.serves {
			r.Put(r.K3s.ConfigDir+"/99-suffrage.yaml", "server: https://100.64.0.1:6443\n")
		}

		r.KeepsK3sRole = true
		if _, err := r.Remove(t.Context(), false, func(context.Context) (string, error) { return "voter", nil }); err != nil {
			t.Fatal(err)
		}
		after := slices.DeleteFunc(r.Tree(), func(line string) bool { return strings.Contains(line, ".removed-") })
		if diff := cmp.Diff(before, after); diff != "" {
			t.Errorf("%s: left:\n%s", tt.there, diff)
		}
	}
}
