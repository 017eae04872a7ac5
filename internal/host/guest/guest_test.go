package guest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
)

const (
	config    = "/etc/rancher/k3s/config.yaml"
	variables = "/etc/k3s.env"
	ownToken  = "/var/lib/rancher/k3s/server/token"
	database  = "/var/lib/rancher/k3s/server/db/etcd/member/snap/db"

	h1, h2, h3, balancer = "https://10.0.0.1:6443", "https://10.0.0.2:6443", "https://10.0.0.3:6443", "https://10.0.0.99:6443"
)

// rig is the voter h4. h2 and h3 vote too, and h1 has lost its vote. The token is "first".
type rig struct {
	K3s
	t                 *testing.T
	voters, answering []string
	// foreign are servers that answer for another cluster.
	foreign []string
	// others are the settings of the other voters.
	others []k3scarry.Source
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, voters: []string{"10.0.0.2", "10.0.0.3"}, answering: []string{h2, h3, balancer}}
	r.K3s = K3s{Name: "h4", Data: "/var/lib/suffrage", Paths: distro.K3s.Paths, Address: netip.MustParseAddr("10.0.0.4")}
	for _, server := range []string{h1, h2, h3} {
		r.Others = append(r.Others, netip.MustParseAddr(additions.HostOf(server)))
	}
	r.Server = k3sconfig.Unit{Name: "k3s.service", Root: t.TempDir()}
	r.Server.Program = []string{"k3s", "server"}
	r.Server.EnvironmentFiles = []string{variables, filepath.Join(r.Paths.ConfigDir, additions.EnvironmentFile)}
	r.put(ownToken, "K10ab::server:first\n")
	r.put(r.Paths.DataDir+"/agent/server-ca.crt", "the CA")
	r.put(r.Paths.Datastore()+"/member/wal/0.wal", "")
	r.rotate("first")
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) put(file, text string) {
	r.must(errors.Join(os.MkdirAll(filepath.Dir(r.path(file)), 0o755), os.WriteFile(r.path(file), []byte(text), 0o600)))
}

func (r *rig) rotate(token string) { bootstraptest.Rotate(r.t, r.path(database), token) }

func (r *rig) wipe() { r.must(os.RemoveAll(r.path(r.Paths.Datastore()))) }

// promote does what an order to start does: h4 joins at h2, with a carried token and these carried settings.
func (r *rig) promote(carried ...additions.Addition) {
	token := config + ".d/suffrage-carried/token.0"
	r.put(token, "first")
	carried = append(carried, additions.Addition{Flag: "token-file", Values: []string{token}})
	for i := range carried {
		carried[i].Place = additions.Carried
	}
	_, err := r.Server.UpdateAdditions(r.t.Context(), r.Paths.ConfigDir, func(in *additions.Inputs) error {
		in.Role, in.Request = additions.Joining, additions.Request{NewRole: true, Server: h2, NodeIP: "10.0.0.4", Carried: carried}
		return nil
	})
	r.must(err)
	r.update()
}

func (r *rig) facts() Facts {
	return Facts{FetchCA: func(_ context.Context, server string) ([]byte, error) {
		if slices.Contains(r.foreign, server) {
			return []byte("another CA"), nil
		}
		if !slices.Contains(r.answering, server) {
			return nil, errors.New("connection refused")
		}
		return []byte("the CA"), nil
	}}
}

// update runs the hook of a start, and then the agent's update. It returns the codes of the problems.
func (r *rig) update() string {
	f := r.facts()
	f.IsStopped = true
	_, err := r.Update(r.t.Context(), f)
	r.must(err)
	if f.IsStopped = false; r.Role() == additions.Voter {
		f.Voters, f.FetchSettings = r.voters, r.fetchSettings
		f.Records, err = bootstrap.Read(r.t.Context(), r.path(database))
		r.must(err)
	}
	problems, err := r.Update(r.t.Context(), f)
	r.must(err)
	if isCurrent, err := r.IsCurrent(r.t.Context(), f); !isCurrent || err != nil {
		r.t.Errorf("another update would change the additions: %v", err)
	}
	var codes []string
	for _, p := range problems {
		codes = append(codes, p.Code)
	}
	return strings.Join(codes, " ")
}

// start returns the settings with which the unit starts K3s, and the token among them.
func (r *rig) start() (s k3sconfig.Settings, token string) {
	s, err := r.Server.Settings(r.Paths.ConfigDir)
	r.must(err)
	if file := s.Last("token-file").Value; file != "" {
		return s, k3sconfig.Password(bootstrap.ReadToken(r.path(file)))
	}
	return s, s.Last("token").Value
}

// shell returns the settings that K3s has without its unit.
func (r *rig) shell() k3sconfig.Settings {
	s, err := k3sconfig.ReadSettings(r.path(r.Paths.ConfigDir))
	r.must(err)
	return s
}

func TestNextStart(t *testing.T) {
	for _, tt := range []struct {
		why                     string
		do                      func(r *rig)
		server, token, problems string
	}{
		{"a first server has neither", func(*rig) {}, h2, "first", ""},
		{"it gets a rotated token", func(r *rig) { r.update(); r.rotate("new"); r.put(variables, "K3S_TOKEN=new") }, h2, "new", ""},
		{"it has rotated the token itself", func(r *rig) { r.update(); r.rotate("new"); r.put(ownToken, "new") }, h2, "new", ""},
		{"nobody gives it the rotated token", func(r *rig) { r.update(); r.rotate("new") }, h2, "first", "token-wrong"},
		{"it gets a mistyped token", func(r *rig) { r.update(); r.put(config, "token: nwe") }, h2, "first", "token-ignored"},
		{"the owner's own token is old", func(r *rig) { r.put(config, "token: old") }, h2, "old", "token-wrong"},
		{"a promoted host keeps its agent's token", func(r *rig) { r.put(variables, "K3S_TOKEN=agent"); r.promote() }, h2, "first", ""},
		{"a promoted host has rotated the token", func(r *rig) {
			r.put(variables, "K3S_TOKEN=agent")
			r.promote()
			r.rotate("new")
			r.put(ownToken, "new")
		}, h2, "new", ""},
		{"the data directory has moved", func(r *rig) {
			r.update()
			r.must(os.Rename(r.path(r.Paths.DataDir), r.path("/data")))
			r.Paths.DataDir = "/data"
			r.rotate("first")
		}, h2, "first", ""},
		{"its server loses the vote", func(r *rig) { r.promote(); r.voters, r.answering = r.voters[1:], []string{h3} }, h3, "first", ""},
		{"the owner's server votes", func(r *rig) { r.put(variables, "K3S_URL="+h3); r.promote() }, h3, "first", ""},
		{"the owner's server sleeps", func(r *rig) { r.put(variables, "K3S_URL="+h3); r.answering = nil }, h3, "first", ""},
		{"the owner's load balancer is down", func(r *rig) { r.put(variables, "K3S_URL="+balancer); r.answering = nil }, balancer, "first", ""},
		{"the owner's file names a former voter", func(r *rig) { r.put(config, "s: "+h1) }, h2, "first", ""},
		{"that voter has left the fleet", func(r *rig) {
			r.put(config, "server: "+h3)
			r.update()
			r.Others, r.voters, r.answering = r.Others[:2], r.voters[:1], []string{h2}
		}, h2, "first", ""},
		{"the owner resets the cluster in the unit", func(r *rig) { r.promote(); r.put(config, "cluster-reset: true") }, "", "first", ""},
		{"after a reset on h3 it joins there", func(r *rig) { r.promote(); r.wipe(); r.answering = []string{h3} }, h3, "first", ""},
		{"and with the snapshot's token", func(r *rig) { r.promote(); r.wipe(); r.put(config, "token: older") }, h2, "older", ""},
		{"a rejected token stays out", func(r *rig) { r.promote(); r.put(config, "token: nwe"); r.update(); r.wipe() },
			h2, "first", "token-ignored"},
		{"a voter of the old cluster still answers", func(r *rig) {
			r.put(variables, "K3S_URL="+h3)
			r.update()
			r.voters = r.voters[:1]
			r.promote()
		}, h2, "first", ""},
		{"its server runs another cluster", func(r *rig) { r.promote(); r.wipe(); r.foreign = []string{h2} }, h3, "first", ""},
		{"and its own cluster is down", func(r *rig) { r.promote(); r.wipe(); r.answering, r.foreign = nil, []string{h2} }, h3, "first", ""},
		{"only a foreign one answers", func(r *rig) { r.promote(); r.wipe(); r.answering, r.foreign = nil, []string{h1} }, h2, "first", ""},
		{"the owner's former server runs another cluster", func(r *rig) {
			r.put(variables, "K3S_URL="+h1)
			r.promote()
			r.wipe()
			r.answering, r.foreign = []string{h3}, []string{h1}
		}, h3, "first", ""},
		{"that one alone answers", func(r *rig) {
			r.put(variables, "K3S_URL="+h1)
			r.promote()
			r.wipe()
			r.answering, r.foreign = nil, []string{h1}
		}, h2, "first", ""},
		{"the owner names a server with a new CA", func(r *rig) {
			r.promote()
			r.wipe()
			r.put(variables, "K3S_URL="+h3)
			r.answering, r.foreign = nil, []string{h2, h3}
		}, h3, "first", ""},
		{"without any answer it keeps its server", func(r *rig) { r.promote(); r.wipe(); r.answering = nil }, h2, "first", ""},
		{"its command line names a former voter", func(r *rig) {
			r.Server.Program = append(r.Server.Program, "--server", h1)
			r.wipe()
		}, h1, "first", "server-gone"},
	} {
		t.Run(tt.why, func(t *testing.T) {
			r := newRig(t)
			tt.do(r)
			problems := r.update()
			if s, token := r.start(); s.Last("server").Value != tt.server || token != tt.token || problems != tt.problems {
				t.Errorf("it joins %q with the token %q, and reports %q", s.Last("server").Value, token, problems)
			}
			if s := r.shell(); len(s["server"])+len(s["token-file"]) > 0 {
				t.Errorf("a reset in a shell would get %v", s)
			}
		})
	}
}

// The stopped datastore still has the old token. K3s needs that one to catch up, but the owner has to keep the new one.
func TestFirstServerWasOffDuringARotation(t *testing.T) {
	for _, isWiped := range []bool{false, true} {
		r := newRig(t)
		r.update()
		r.put(config, "token: new")

		problems, err := r.Update(t.Context(), Facts{IsStopped: true})
		r.must(err)
		if _, token := r.start(); token != "first" || len(problems) != 1 || strings.Contains(problems[0].Next, ownToken) {
			t.Errorf("it starts with %q, and reports %v", token, problems)
		}

		if isWiped {
			r.wipe()
		} else {
			r.rotate("new")
		}

		codes := r.update()
		if _, token := r.start(); token != "new" || codes != "" {
			t.Errorf("wiped %v: its next start has %q, and it reports %q", isWiped, token, codes)
		}
	}
}

// A value that the owner changes after a promotion wins. Exceptions are cluster-init, a token that does not open the
// datastore, and a former voter. The server always keeps a token and a server to join.
func TestLaterChangesWin(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	rapid.Check(t, func(rt *rapid.T) {
		r := newRig(t)
		readsVariables := rapid.IntRange(0, 4).Draw(rt, "kind of unit") < 4
		if !readsVariables {
			r.Server.EnvironmentFiles = r.Server.EnvironmentFiles[:1]
		}
		owner := map[string]string{"server": h1, "token": "agent", "flannel-backend": "host-gw", "etcd-arg=a": "own", "etcd-arg=c": "own"}
		places := map[string]string{}
		for _, key := range []string{"server", "token", "agent-token", "flannel-backend", "cluster-domain", "node-ip", "cluster-init"} {
			places[key] = rapid.SampledFrom([]string{config, config + ".d/10.yaml", variables}).Draw(rt, "place of "+key)
		}
		r.writeOwners(owner, places)
		r.promote(
			additions.Addition{Flag: "flannel-backend"}, additions.Addition{Flag: "cluster-domain", Values: []string{"carried"}},
			additions.Addition{Flag: "agent-token-file", Values: []string{"/carried"}},
			additions.Addition{Flag: "etcd-arg", Values: []string{"c=own", "a=carried", "b=carried"}},
			additions.Addition{Flag: "kube-scheduler-arg", Values: []string{"a=carried", "b=carried"}, Appends: true})
		want := map[string]string{"server": h2, "token": "first", "node-ip": "10.0.0.4", "cluster-init": "false", "cluster-domain": "carried",
			"agent-token": "/carried", "flannel-backend": "",
			"etcd-arg=a": "carried", "etcd-arg=b": "carried", "etcd-arg=c": "own", "etcd-arg=d": "",
			"kube-scheduler-arg=a": "carried", "kube-scheduler-arg=b": "carried"}
		keys := append([]string{"server", "token", "server", "token"}, slices.Sorted(maps.Keys(want))...)
		for i, key := range rapid.SliceOfN(rapid.SampledFrom(keys), 1, 6).Draw(rt, "changed keys") {
			value, wins, problem := fmt.Sprint("10.1.0.", i), true, ""
			isOverridden := want[key] != owner[key]
			switch {
			case key == "cluster-init":
				value, wins = "true", false
			case key == "etcd-arg=c" && rapid.Bool().Draw(rt, "deletes it"):
				value = ""
			case key == "token" && isOverridden && rapid.Bool().Draw(rt, "mistypes it"):
				wins, problem = false, "token-ignored"
			case key == "token":
				r.rotate(value)
			case key == "server" && isOverridden && rapid.Bool().Draw(rt, "names a former voter"):
				value, wins, problem = h1+"/", false, "server-ignored"
			case key == "server":
				value = rapid.SampledFrom([]string{h3, balancer, "https://10.0.0.98:6443"}).Draw(rt, "server")
			}
			if owner[key] = value; wins {
				want[key] = value
			}
			r.writeOwners(owner, places)
			problems := r.update()
			if got := r.valuesOf(want); !maps.Equal(got, want) || !strings.Contains(problems, problem) {
				rt.Fatalf("after %s=%s it reports %q, and K3s gets\n%v, want\n%v", key, value, problems, got, want)
			}
			if server := r.shell().Last("server").Value; readsVariables && server != "" && server != owner["server"] {
				rt.Fatalf("a reset in a shell would get Suffrage's server %s", server)
			}
		}
	})
}

// writeOwners writes the owner's values, each to its place. A key such as "etcd-arg=a" is an argument of a component.
func (r *rig) writeOwners(values, places map[string]string) {
	names := map[string]string{"server": "K3S_URL", "token": "K3S_TOKEN", "agent-token": "K3S_AGENT_TOKEN", "cluster-init": "K3S_CLUSTER_INIT"}
	files := map[string]string{config: "", config + ".d/10.yaml": "", variables: ""}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		switch flag, argument, isArgument := strings.Cut(key, "="); {
		case values[key] == "":
		case isArgument:
			files[config] += flag + "+: " + argument + "=" + values[key] + "\n"
		case places[key] != variables:
			files[places[key]] += key + ": " + values[key] + "\n"
		case names[key] != "":
			files[variables] += names[key] + "=" + values[key] + "\n"
		default:
			files[config] += key + ": " + values[key] + "\n"
		}
	}
	for file, text := range files {
		r.put(file, text)
	}
}

// valuesOf returns what K3s gets for these keys.
func (r *rig) valuesOf(keys map[string]string) map[string]string {
	s, token := r.start()
	values := map[string]string{}
	for key := range keys {
		flag, argument, isArgument := strings.Cut(key, "=")
		values[key] = cmp.Or(s.Last(key+"-file").Value, s.Last(key).Value)
		for _, v := range s[flag] {
			if value, is := strings.CutPrefix(v.Value, argument+"="); is && isArgument {
				values[key] += value // two values would show
			}
		}
	}
	values["token"] = token
	return values
}

// An editor may empty a file for a moment, and a playbook writes the same values again.
func TestRewrittenValuesAreNoChange(t *testing.T) {
	r := newRig(t)
	const own = "flannel-backend: host-gw\ntoken: agent\nserver: " + h1
	r.put(config, own)
	r.promote(additions.Addition{Flag: "flannel-backend", Values: []string{"wireguard-native"}})
	want := map[string]string{"flannel-backend": "wireguard-native", "token": "first", "server": h2}
	for _, text := range []string{"", own} {
		if r.put(config, text); r.update() != "" || !maps.Equal(r.valuesOf(want), want) {
			t.Errorf("with %q it reports %q, and K3s gets %v", text, r.update(), r.valuesOf(want))
		}
	}
}

func TestReleasedServerKeepsWhatItNeeds(t *testing.T) {
	for own, want := range map[string]map[string]string{
		"token: agent\nserver: " + h1: {"token": "first", "server": h2, "cluster-init": "false"},
		// With a server and no token, K3s would found a cluster once its member is removed.
		"":              {"token": "", "server": "", "cluster-init": "false"},
		"server: " + h3: {"token": "first", "server": h3, "cluster-init": "false"},
	} {
		r := newRig(t)
		r.put(config, own)
		r.promote()
		r.must(r.Release(t.Context(), Leave{IsServer: true, KeepsServer: true}))
		if got := r.valuesOf(want); !maps.Equal(got, want) || r.exists(r.Paths.ConfigDir, additions.Folder) {
			t.Errorf("with %q K3s gets %v", own, got)
		}
	}
}

// becomeAgent takes h4's vote. Its agent's unit is a copy of the server's.
func (r *rig) becomeAgent() {
	r.Agent, r.Twin = r.Server, "k3s-agent.service"
	r.Agent.Name, r.Agent.Program, r.Agent.EnvironmentFiles = r.Twin, []string{"k3s", "agent"}, []string{variables}
	r.update()
	r.wipe()
	r.put(r.Data+"/fence.json", "{}")
}

func TestFormerFirstServerAsAgent(t *testing.T) {
	r := newRig(t)
	r.becomeAgent()
	expect := func(when, problems, want string) {
		t.Helper()
		got := r.update()
		text, err := r.RenderAgentFile(t.Context())
		if strings.Join(strings.Fields(string(text)), " ") != want || got != problems || err != nil {
			t.Errorf("%s it reports %q, and reads:\n%s%v", when, got, text, err)
		}
	}
	expect("with the token of another CA", "token-wrong", "server: - "+h2+" token-file: - "+ownToken)
	r.put(ownToken, fmt.Sprintf("K10%x::server:first", sha256.Sum256([]byte("the CA"))))
	r.answering = []string{h3}
	expect("after h2 has lost its vote too", "", "server: - "+h3+" token-file: - "+ownToken)
	r.put(variables, "K3S_TOKEN=new\nK3S_URL="+balancer)
	expect("with the owner's new values", "", "server: - "+balancer+" token: - new")
}

// The agent follows the votes, also by way of the owner's server. The server's unit keeps a token for the next vote.
func TestAgentWithItsOwnVariables(t *testing.T) {
	r := newRig(t)
	r.becomeAgent()
	r.Twin, r.Agent.Environment = "", []string{"K3S_TOKEN=agent", "K3S_URL=" + h1}
	r.must((k3sconfig.Home{Config: r.path(r.Paths.ConfigDir)}).PointAt(t.Context(), h2, true))
	for _, server := range []string{h2, h1, h3} {
		r.answering = []string{server}
		problems := r.update()
		text, err := r.RenderAgentFile(t.Context())
		if _, token := r.start(); string(text) != "server:\n    - "+server+"\n" || token != "first" || problems != "" {
			t.Errorf("with %s it reports %q, the server has the token %q, and the agent reads:\n%s%v", server, problems, token, text, err)
		}
	}
}

func TestAgentDoesNotSearchAtALoadBalancersPort(t *testing.T) {
	const own = "https://10.0.0.99:8443"
	r := newRig(t)
	r.put(variables, "K3S_TOKEN=first\nK3S_URL="+own)
	r.becomeAgent()
	r.must((k3sconfig.Home{Config: r.path(r.Paths.ConfigDir)}).PointAt(t.Context(), h2, true))
	for _, server := range []string{own, h3} {
		r.answering = []string{server}
		if r.update(); r.shell().Last("server").Value != server {
			t.Errorf("only %s answers, and it joins at %s", server, r.shell().Last("server").Value)
		}
	}
}

func TestListHasReasonsAndNoSecrets(t *testing.T) {
	r := newRig(t)
	r.Agent, r.Twin = k3sconfig.Unit{Name: "k3s-agent.service", Root: r.Server.Root}, "k3s-agent.service"
	r.put(config, "etcd-s3-secret-key: hunter1\ntoken: hunter2\nserver: "+h1)
	r.promote(additions.Addition{Flag: "etcd-s3-secret-key", Values: []string{"hunter3"}})
	lines, _, err := r.List(t.Context(), r.facts())
	r.must(err)
	got := strings.ReplaceAll(strings.Join(slices.Concat(lines[r.Server.Name], lines[r.Agent.Name]), "\n"), "/etc/rancher/k3s/", "")
	const want = `server=https://10.0.0.2:6443 in config.yaml.d/suffrage-added/server.env: the server in config.yaml is gone
an empty server in config.yaml.d/99-suffrage.yaml: otherwise config.yaml would override the variable
cluster-init=false in config.yaml.d/99-suffrage.yaml: this host must never found a cluster
node-ip=10.0.0.4 in config.yaml.d/99-suffrage.yaml: you have set none, and etcd needs this host's address in the fleet
token-file=` + ownToken + ` in config.yaml.d/suffrage-carried.yaml: the token that you have set is not the servers' token
etcd-s3-secret-key in config.yaml.d/suffrage-carried.yaml, which overrides config.yaml: it came from the other servers with the vote
it reads a copy of your settings in /var/lib/suffrage/k3s-agent.yaml: the K3s agent rejects a server's keys
server=https://10.0.0.2:6443 in that copy: Suffrage chose it when this host's role or the fleet changed
node-ip=10.0.0.4 in that copy: you have set none, and etcd needs this host's address in the fleet`
	if got != want {
		t.Errorf("it lists:\n%s", got)
	}
}

// A K3s agent with the embedded registry listens on the servers' port, and refuses the request.
func TestOnlyAServerAnswers(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusUnauthorized} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.Error(w, r.URL.Path, status) }))
		ca, err := FetchCA(t.Context(), server.URL+"/")
		if server.Close(); (err == nil && string(ca) == "/cacerts\n") != (status == http.StatusOK) {
			t.Errorf("status %d gives %q, %v", status, ca, err)
		}
	}
}
