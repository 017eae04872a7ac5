package host

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/fitness"
	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/k3s/k3stest"
	"suffrage/membership"
)

// incoming is a K3s agent that gets a vote, and what the servers send to it.
type incoming struct {
	*k3stest.Files
	machine *machine
	sent    map[string]k3sconfig.Bundle
	address string // for K3s.Address
}

func newIncoming(t *testing.T, servers ...k3sconfig.Bundle) *incoming {
	m := newK3s(t)
	in := &incoming{&k3stest.Files{T: t, Root: filepath.Dir(m.data)}, m, map[string]k3sconfig.Bundle{}, ""}
	for i, b := range servers {
		in.sent[fmt.Sprint("h", i+1)] = b
	}
	return in
}

func (in *incoming) server() *Server {
	s := in.machine.server()
	s.options.K3s.DataDir, s.options.K3s.Address = in.Path("k3s"), in.address
	s.options.K3s.Server = func(context.Context) (k3sconfig.Unit, error) { return in.Unit(), nil }
	s.options.K3s.Fetch = func(_ context.Context, from, _ string) (k3sconfig.Bundle, error) {
		text, err := json.Marshal(in.sent[from])
		in.Must(err)
		return k3sconfig.DecodeBundle(bytes.NewReader(text))
	}
	return s
}

func (in *incoming) start() Order {
	o := in.machine.as(order(membership.StartMember, 1, "op", ""))
	o.SettingsFrom = slices.Sorted(maps.Keys(in.sent))
	return o
}

func (in *incoming) retire() Order { return in.machine.as(order(membership.Retire, 1, "op", "")) }

// tree returns the host's files, without Suffrage's data and the files that say where to join.
func (in *incoming) tree() map[string]string {
	tree := map[string]string{}
	in.Must(fs.WalkDir(os.DirFS(in.Root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && !strings.HasPrefix(name, "data/") &&
			d.Name() != string(additions.DropIn) && !strings.Contains(name, additions.Folder) {
			content, err := os.ReadFile(in.Path(name))
			tree[name] = string(content)
			return err
		}
		return err
	}))
	return tree
}

// hasSettingsOf checks what K3s would start with.
func (in *incoming) hasSettingsOf(server k3sconfig.Bundle) {
	in.T.Helper()
	if diff := cmp.Diff(server.Items, in.Bundle().Items); diff != "" {
		in.T.Errorf("the new server differs (-others +new):\n%s", diff)
	}
}

func fullServer(t *testing.T) *k3stest.Files {
	h := k3stest.NewFiles(t, "audit.yaml", "rules", "ca.pem", "authority", "empty", "", k3stest.Manifests+"app/secret.yaml", "hunter2",
		k3stest.Manifests+"coredns.yaml", "K3s's own",
		"config.yaml", `
disable: [traefik]
cluster-cidr: 10.1.0.0/16
node-ip: 10.0.0.1
https-listen-port: 7443
etcd-s3: yes
etcd-s3-endpoint-ca: ROOT/ca.pem
etcd-s3-folder: "no"
etcd-snapshot-retention: 1
tls-san: k3s.lan
kube-apiserver-arg: [audit-policy-file=ROOT/audit.yaml, advertise-address=10.0.0.1, "--feature-gates=A=true,B=false", oidc-ca-file=ROOT/empty]`,
		"config.yaml.d/50.yaml", "disable+: servicelb\ncluster-cidr: 10.2.0.0/16")
	h.Flags = "--cluster-cidr fd00::/56 --secrets-encryption --disable local-storage"
	h.Environment = []string{"K3S_TOKEN=hunter2", "K3S_AGENT_TOKEN=hunter3", "AWS_SECRET_ACCESS_KEY=hunter4"}
	return h
}

func TestCarryAndRemove(t *testing.T) {
	sent := fullServer(t).Bundle()
	in := newIncoming(t, sent)
	in.Put("config.yaml", "node-label: [room=attic]\ndisable: coredns\nflannel-backend: host-gw\n"+
		"kube-apiserver-arg: [advertise-address=10.0.0.4, profiling=true]",
		"config.yaml.d/local.yaml", "disable+: metrics-server")
	in.Flags, in.Environment = "--token hunter3 --secrets-encryption", []string{"K3S_SYSTEM_DEFAULT_REGISTRY=other.lan"}
	before := in.tree()
	agentSettings := func() string {
		text, err := in.Unit().AgentSettings(in.Path("config.yaml.d"), func(string) bool { return false }, nil)
		in.Must(err)
		return string(text)
	}

	give(t, in.server(), in.start())
	in.hasSettingsOf(sent)
	s, err := in.Unit().Settings(in.Path("config.yaml.d"))
	in.Must(err)
	for flag, want := range map[string]string{
		"disable": "local-storage,servicelb,traefik", "cluster-cidr": "10.2.0.0/16,fd00::/56", "etcd-snapshot-retention": "1", "etcd-s3-folder": "no",
		"node-label": "room=attic", "node-ip": "", "flannel-backend": "", "server": "https://127.0.0.1:7443",
	} {
		if got := s.CanonicalValue(flag); got != want {
			t.Errorf("%s is %q, want %q", flag, got, want)
		}
	}
	if got := s["kube-apiserver-arg"][0].Value; got != "advertise-address=10.0.0.4" {
		t.Errorf("its own argument became %s", got)
	}
	for name, content := range in.tree() {
		info, err := os.Stat(in.Path(name))
		in.Must(err)
		was, owners := before[name]
		if owners && was != content || info.Mode().Perm() != 0o600 ||
			!owners && !strings.HasPrefix(name, "config.yaml.d/"+additions.CarriedFolder) && name != k3stest.Manifests+"app/secret.yaml" {
			t.Errorf("it wrote %s with mode %s", name, info.Mode())
		}
	}
	if own, err := k3sconfig.ServersOwn(in.Path("config.yaml.d")); err != nil || slices.Contains(own, "etcd-s3") ||
		strings.Contains(agentSettings(), additions.CarriedFolder) {
		t.Errorf("K3s's agent would get carried settings: %v %v\n%s", own, err, agentSettings())
	}

	next := newIncoming(t, in.Bundle()) // the promoted host passes them on
	give(t, next.server(), next.start())
	next.hasSettingsOf(sent)

	give(t, in.server(), in.retire())
	if diff := cmp.Diff(before, in.tree()); diff != "" || !in.machine.agent.running {
		t.Errorf("without its vote: its agent runs is %v (-before +after):\n%s", in.machine.agent.running, diff)
	}
}

// What the host has already stays in the owner's files, where the owner can change it.
func TestCarryOnlyWhatDiffers(t *testing.T) {
	in := newIncoming(t,
		k3stest.NewFiles(t, "config.yaml", "disable: traefik\ntoken: K10ab::server:hunter2\netcd-arg: [a=1, b=2]\nnewer: 1",
			k3stest.Manifests+"a.yaml", "a").Bundle(),
		k3stest.NewFiles(t, "config.yaml", "tls-san: h2.lan\ndisable-apiserver: true", k3stest.Manifests+"b.yaml", "b",
			k3stest.Manifests+"c.yaml", "c").Bundle())
	in.Put("config.yaml", "disable: [traefik]\ntoken: hunter2\netcd-arg: a=1\ntls-san: h4.lan\nnewer: 2", k3stest.Manifests+"a.yaml", "a")
	give(t, in.server(), in.start())
	const want = "etcd-arg+:\n    - b=2\ntls-san+:\n    - h2.lan\n"
	if _, got, _ := strings.Cut(in.tree()["config.yaml.d/"+string(additions.Carried)], "its vote.\n"); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got := strings.Join(in.Bundle().Facts().Carried, " "); got != "etcd-arg=b tls-san=h2.lan" {
		t.Errorf("it reports as carried: %s", got)
	}
	in.Put(k3stest.Manifests+"c.yaml", "edited")
	give(t, in.server(), in.retire())
	if got, _ := fs.Glob(os.DirFS(in.Path(k3stest.Manifests)), "*"); strings.Join(got, " ") != "a.yaml c.yaml" {
		t.Errorf("%v are left, want the owner's manifest and the edited one", got)
	}
}

// Two servers have come to the same quota in different ways. They agree, and a new server gets that quota.
func TestOnlyTheLastValueOfAnEtcdArgumentCounts(t *testing.T) {
	const raised = "etcd-arg+: [quota-backend-bytes=8]"
	in := newIncoming(t,
		k3stest.NewFiles(t, "config.yaml.d/z.yaml", raised).Bundle(),
		k3stest.NewFiles(t, "config.yaml.d/"+string(additions.Carried), "etcd-arg+: [quota-backend-bytes=4]", "config.yaml.d/z.yaml",
			raised).Bundle())
	in.Put("config.yaml", "etcd-arg: [quota-backend-bytes=2]")
	give(t, in.server(), in.start())
	if s, err := in.Unit().Settings(in.Path("config.yaml.d")); s.Quota() != 8 {
		t.Errorf("the new server has the quota %d, want 8: %v", s.Quota(), err)
	}
}

// The owner raises the quota while the host votes, and again while it does not.
func TestRaisedQuotaIsDeletedWithTheVote(t *testing.T) {
	in := newIncoming(t, k3stest.NewFiles(t, "config.yaml", "etcd-arg: [quota-backend-bytes=2]").Bundle())
	give(t, in.server(), in.start())
	in.Put("config.yaml.d/"+k3sconfig.QuotaDropIn, "etcd-arg+: [quota-backend-bytes=4]")
	give(t, in.server(), in.retire())
	server := k3stest.NewFiles(t, "config.yaml", "etcd-arg: [quota-backend-bytes=8]").Bundle()
	plan := k3scarry.NewPlan(in.Bundle().Facts(), []k3scarry.Source{{Host: "h1", Settings: server.Facts()}})
	if r := plan.Obstacle("h4"); r != nil || !slices.Contains(plan.Carry, "etcd-arg=quota-backend-bytes") {
		t.Errorf("its next vote would carry %v, or be refused: %v", plan.Carry, r)
	}
}

// Dedicated etcd servers need no disable list. The new server must not install Traefik because of them.
func TestEtcdOnlyServersResetNothing(t *testing.T) {
	in := newIncoming(t, k3stest.NewFiles(t, "config.yaml", "disable-apiserver: true\netcd-arg: a=1").Bundle())
	in.Put("config.yaml", "disable: traefik", k3stest.Manifests+"app.yaml", "app")
	give(t, in.server(), in.start())
	if got, want := in.Keys(), "disable etcd-arg=a manifests/app.yaml"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestOwnAWSVariablesDoNotCount(t *testing.T) {
	for server, want := range map[string]string{
		"etcd-s3: true\netcd-s3-access-key: a\netcd-s3-secret-key: b": "a b ",
		"etcd-s3: true":    "  ",
		"disable: traefik": "x y z", // they are for something else
	} {
		for _, own := range []string{"", server} {
			in := newIncoming(t, k3stest.NewFiles(t, "config.yaml", server).Bundle())
			in.Put("config.yaml", own).Environment = []string{"AWS_ACCESS_KEY_ID=x", "AWS_SECRET_ACCESS_KEY=y", "AWS_SESSION_TOKEN=z"}
			give(t, in.server(), in.start())
			s, err := in.Unit().Settings(in.Path("config.yaml.d"))
			in.Must(err)
			if got := s.Last("etcd-s3-access-key").Value + " " + s.Last("etcd-s3-secret-key").Value + " " +
				s.Last("etcd-s3-session-token").Value; got != want {
				t.Errorf("the servers have %q, the host has %q: its credentials are %q, want %q", server, own, got, want)
			}
		}
	}
}

func TestTokenFileThatOverridesTheCarriedOne(t *testing.T) {
	sent := k3stest.NewFiles(t, "config.yaml", "token: hunter2").Bundle()
	for _, onCommandLine := range []bool{true, false} {
		host := func(token string) *incoming {
			in := newIncoming(t, sent)
			if onCommandLine {
				in.Flags = "--token-file " + in.Path("token")
			} else {
				in.Put("config.yaml.d/zz.yaml", "token-file: ROOT/token")
			}
			if token != "" {
				in.Put("token", token)
			}
			return in
		}
		host("hunter3").refuses("the agents' token", "override them: token-file")
		for _, token := range []string{"hunter2\n", "K10ab::node:hunter2", ""} { // the agent may not see the file
			in := host(token)
			give(t, in.server(), in.start())
		}
	}
}

// refuses checks that the order changes nothing, and that its answer has no secret.
func (in *incoming) refuses(why, want string) {
	in.T.Helper()
	before := in.tree()
	r := in.server().Order(in.T.Context(), in.start())
	if r.Outcome == Done || !strings.Contains(r.Reason, want) || strings.Contains(r.Reason, "hunter") {
		in.T.Errorf("%s: %+v, want %q", why, r, want)
	}
	if diff := cmp.Diff(before, in.tree()); diff != "" || !in.machine.agent.running || factsOf(in.T, in.server()).Role != Standby {
		in.T.Errorf("%s: the host changed:\n%s", why, diff)
	}
}

func TestCarryRefusals(t *testing.T) {
	sent := fullServer(t).Bundle()
	for _, tt := range []struct{ why, flags, file, content, want string }{
		{"the command line", "--cluster-cidr 10.9.0.0/16", "config.yaml", "", "override them: cluster-cidr"},
		{"a secret on the command line", "--etcd-s3-secret-key hunter5", "config.yaml", "", "override them: etcd-s3-secret-key"},
		{"an argument on the command line", "--etcd-arg a=1", "config.yaml", "", "override them: etcd-arg=a"},
		{"a later drop-in", "", "config.yaml.d/zz.yaml", "disable: []", "override them: disable"},
		{"another manifest of that name", "", k3stest.Manifests + "app/secret.yaml", "hunter5", "override them: manifests/app/secret.yaml"},
		{"a manifest that no server has", "", k3stest.Manifests + "old.yaml", "", "override them: manifests/old.yaml"},
	} {
		in := newIncoming(t, sent)
		in.Put(tt.file, tt.content).Flags = tt.flags
		in.refuses(tt.why, tt.want)
	}
	newIncoming(t, sent, k3stest.NewFiles(t, "config.yaml", "agent-token: hunter5").Bundle()).refuses("servers disagree",
		"disagree on: agent-token (h1 and h2)")
	newIncoming(t, k3stest.NewFiles(t, "config.yaml", "etcd-arg: key-file=/a").Bundle()).refuses("a host's key",
		"cannot carry: etcd-arg=key-file")
	newIncoming(t, k3sconfig.Bundle{}).refuses("no answer", "no settings")
}

func TestUnknownKeyKeepsNobodyFromAVote(t *testing.T) {
	in := newIncoming(t, k3stest.NewFiles(t, "config.yaml", "newer: a\n<<: {disable: traefik}").Bundle())
	give(t, in.server(), in.start())

	// An older server still requires it.
	in = newIncoming(t, k3sconfig.Bundle{Items: map[string]k3sconfig.Item{"newer": {Manual: true}}})
	in.refuses("an older server", "cannot carry: newer")
	in.Put("config.yaml", "newer: a")
	give(t, in.server(), in.start())
}

// K3s's kubectl reads the drop-ins as any user.
func TestOnlyDropInsWithSecretsArePrivate(t *testing.T) {
	for config, want := range map[string]fs.FileMode{
		"disable: traefik\ntoken: hunter2":                          0o644,
		"etcd-s3: true\netcd-s3-config-secret: backups":             0o644,
		"etcd-arg: [election-timeout=5000, heartbeat-interval=500]": 0o644,
		"kube-apiserver-arg: token-auth-file=USERS":                 0o644,
		"etcd-s3-bucket: b\netcd-s3-secret-key: hunter2":            0o600,
		"etcd-s3-access-key: hunter2":                               0o600,
		"etcd-s3-endpoint: me:hunter2@s3.lan":                       0o600,
		"etcd-arg: [election-timeout=5000, z=hunter2]":              0o600,
	} {
		server := k3stest.NewFiles(t, "users.csv", "hunter2")
		server.Put("config.yaml", strings.ReplaceAll(config, "USERS", server.Path("users.csv")))
		in := newIncoming(t, server.Bundle())
		give(t, in.server(), in.start())
		in.Must(in.server().options.K3s.setGrade(t.Context(), durable.Folder{}, fitness.EtcdOnly))
		for name, want := range map[string]fs.FileMode{string(additions.Carried): want, string(additions.DropIn): 0o644,
			string(additions.Grade): 0o644} {
			info, err := os.Stat(in.Path("config.yaml.d/" + name))
			in.Must(err)
			if info.Mode() != want || want == 0o644 && strings.Contains(in.tree()["config.yaml.d/"+name], "hunter2") {
				t.Errorf("%q: %s has mode %s, want %s and no secret", config, name, info.Mode(), want)
			}
		}
	}
}

// A dual-stack K3s exits if node-ip has one address (k3s-io/k3s#5918), so Suffrage never writes that.
func TestDualStackGetsNoSingleAddress(t *testing.T) {
	in := newIncoming(t, fullServer(t).Bundle())
	in.address = "10.0.0.4"
	in.refuses("no node-ip", "K3s is dual-stack")
	give(t, in.server(), in.retire()) // the swap is undone
	if got := settings(t, in.machine); strings.Contains(got, "node-ip") {
		t.Errorf("K3s's agent reads %q", got)
	}

	in = newIncoming(t, fullServer(t).Bundle())
	in.address = "10.0.0.4"
	in.Put("config.yaml", "node-ip: 10.0.0.4,fd00::4")
	give(t, in.server(), in.start())
}

// The Node's address stays the same when the host loses its vote.
func TestAgentKeepsTheServersAddress(t *testing.T) {
	in := newIncoming(t)
	in.address = "10.0.0.4"
	for _, o := range []Order{in.start(), in.retire()} {
		give(t, in.server(), o)
		if got := settings(t, in.machine); !strings.HasSuffix(got, "node-ip: 10.0.0.4\n") {
			t.Errorf("after %s K3s reads %q", o.Verb, got)
		}
	}
}

func TestReceiverRefusesWhatNoSenderMakes(t *testing.T) {
	text := func(s string) k3sconfig.Item { return k3sconfig.Item{Values: []k3sconfig.Value{{Text: s}}} }
	file := func(s string) k3sconfig.Item {
		return k3sconfig.Item{Values: []k3sconfig.Value{{Text: s, File: []byte("hunter2")}}}
	}
	for key, item := range map[string]k3sconfig.Item{
		"manifests/../cred/a.yaml": file(""), "manifests//etc/a.yaml": file(""), "manifests/a/../../a.yaml": file(""), "manifests/a.sh": file(""),
		"manifests/coredns.yaml": file(""), "manifests/a.yaml": text("a"), "manifests/a\n.yaml": file(""), "../a": file(""),
		"node-ip": text("10.0.0.1"), "cluster-reset": text("true"), "newer": text("a"), "token-file": text("/etc/a"), "token": text("hunter2"),
		"disable": file(""), "cluster-cidr": {}, "etcd-s3-endpoint-ca": text("/etc/a"), "tls-san=a": text("b"),
		"etcd-arg=force-new-cluster": text("force-new-cluster=true"), "etcd-arg=a": text("b=1"), "etcd-arg=../a": file("../a="),
		"kube-apiserver-arg=token-auth-file": text("token-auth-file=/etc/a"), "kube-apiserver-arg=oidc-ca-file": file("oidc-ca-file=/etc/"),
	} {
		newIncoming(t, k3sconfig.Bundle{Items: map[string]k3sconfig.Item{key: item}}).refuses(key, "does not accept")
	}
	sized := func(n, size int) k3sconfig.Bundle {
		b := k3sconfig.Bundle{Items: map[string]k3sconfig.Item{}}
		for i := range n {
			b.Items[fmt.Sprint("manifests/", i, ".yaml")] = k3sconfig.Item{Values: []k3sconfig.Value{{File: make([]byte, size)}}}
		}
		return b
	}
	newIncoming(t, sized(1, 8<<20+1)).refuses("a large file", "larger than 8 MiB")
	newIncoming(t, sized(3, 16<<20/3+1)).refuses("large files", "16 MiB")
	newIncoming(t, sized(201, 0)).refuses("many files", "200 manifests")
}

func TestReceiverFollowsNoLink(t *testing.T) {
	for link, want := range map[string]Outcome{k3stest.Manifests + "app": Failed, "config.yaml.d/" + additions.CarriedFolder: Done,
		"config.yaml.d/" + string(additions.Carried): Done} {
		in := newIncoming(t, fullServer(t).Bundle())
		outside := t.TempDir()
		target := outside
		if strings.HasSuffix(link, ".yaml") {
			target = filepath.Join(outside, "file")
		}
		in.Must(errors.Join(os.MkdirAll(filepath.Dir(in.Path(link)), 0o700), os.Symlink(target, in.Path(link))))
		r := in.server().Order(t.Context(), in.start())
		if written, _ := os.ReadDir(outside); r.Outcome != want || len(written) > 0 {
			t.Errorf("%s: %+v, and it wrote %v", link, r, written)
		}
		give(t, in.server(), in.retire())
	}
}

// After a crash at any point, the order can be repeated or undone. K3s never starts without the settings.
func TestCarryAtEveryCrashPoint(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	sent := k3stest.NewFiles(t, "config.yaml", "disable: traefik\ntoken: hunter2\netcd-s3-secret-key: hunter3", k3stest.Manifests+"a/b.yaml",
		"hunter4").Bundle()
	for _, steps := range []string{"start start", "start retire", "retire retire"} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			for n, done := 0, false; !done && !t.Failed(); n++ {
				in := newIncoming(t, sent)
				orders := map[string]Order{"start": in.start(), "retire": in.retire()}
				crashes, then, _ := strings.Cut(steps, " ")
				if crashes == "retire" {
					give(t, in.server(), in.start())
				}
				var at string
				if at, done = orderUntil(t, in.server(), orders[crashes], n); Fenced(in.machine.data) == nil {
					in.hasSettingsOf(sent)
					in.sent["h1"] = k3sconfig.Bundle{} // it must not need the sender again
				}
				if give(t, in.server(), orders[then]); then == "start" {
					in.hasSettingsOf(sent)
					continue
				}
				for name, content := range in.tree() {
					if strings.Contains(name, additions.CarriedFolder) || strings.Contains(content, "hunter") {
						t.Errorf("after a crash before %q, %s is left", at, name)
					}
				}
			}
		})
	}
}
