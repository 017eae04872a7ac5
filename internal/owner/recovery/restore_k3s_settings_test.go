package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bootstrap/bootstraptest"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/member"
	"suffrage/internal/host/services"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

const oldServerCA = "the CA of the old cluster"

// oldServer has every kind of setting.
func oldServer() hostFiles {
	return hostFiles{
		"config.yaml": `token: old
agent-token: for-agents
secrets-encryption: true
cluster-cidr: 10.52.0.0/16
disable: [traefik, servicelb]
tls-san: [k3s.example]
kube-apiserver-arg: [audit-policy-file=ROOT/audit.yaml, oidc-client-secret=hidden-1, tls-cert-file=/own.crt]
etcd-s3: true
etcd-s3-bucket: snapshots
etcd-s3-secret-key: hidden-2
kubelet-arg: [max-pods=200]
`,
		"audit.yaml": "rules: []", "k3s/server/token": "old", "k3s/server/tls/server-ca.crt": oldServerCA,
		"k3s/server/manifests/app.yaml": "kind: Deployment", "k3s/server/manifests/coredns.yaml": "K3s's own",
	}
}

// k3sSnapshot returns a snapshot that the token "old" opens, with a server's Node and an encrypted Secret.
func (f *lostFleet) k3sSnapshot() snapshots.Saved {
	dir := filepath.Join(f.t.TempDir(), "etcd")
	must(f.t, member.Create(dir, "h1", f.members, "old"))
	record, err := json.Marshal(map[string]bootstrap.File{
		"ServerCA": {Content: []byte(oldServerCA)}, "EncryptionConfig": {Content: []byte("the old key")},
		"PasswdFile": {Content: []byte("old,server,server,k3s:server\nfor-agents,node,node,k3s:agent\n")},
	})
	must(f.t, err)

	be := backend.NewDefaultBackend(zap.NewNop(), filepath.Join(dir, "member", "snap", "db"))
	store := mvcc.NewStore(zap.NewNop(), be, &lease.FakeLessor{}, mvcc.StoreConfig{})
	put := func(key string, value []byte) { store.Put([]byte(key), value, lease.NoLease) }
	put(bootstrap.Key("old"), bootstraptest.Seal(f.t, "old", string(record)))
	put("/registry/secrets/default/old", []byte("k8s:enc:secretbox:v1:secretboxkey:…"))
	put("/registry/minions/h1", f.encodeNode("true", "server", "--cluster-cidr", "10.52.0.0/16", "--disable", "traefik",
		"--disable", "servicelb", "--disable-network-policy", "--kube-apiserver-arg", "audit-policy-file=/audit.yaml", "--token", "********",
		"--agent-token", "********"))
	put("/registry/minions/gone", f.encodeNode("true", "server", "--cluster-cidr", "10.1.0.0/16"))
	store.DeleteRange([]byte("/registry/minions/gone"), nil)
	put("/registry/minions/agent", f.encodeNode("", "agent", "--cluster-cidr", "10.2.0.0/16"))
	must(f.t, store.Close(), be.Close())

	saved, err := snapshots.Copy(f.t.Context(), dir, "h1", f.t.TempDir())
	must(f.t, err)
	return saved
}

func (f *lostFleet) encodeNode(isServer string, args ...string) []byte {
	annotation, err1 := json.Marshal(args)
	node := corev1.Node{ObjectMeta: metav1.ObjectMeta{
		Labels:      map[string]string{"node-role.kubernetes.io/control-plane": isServer},
		Annotations: map[string]string{"k3s.io/node-args": string(annotation)},
	}}
	node.Status.NodeInfo.KubeletVersion = "v1.35.2+k3s1"
	raw, err2 := node.Marshal()
	object, err3 := (&runtime.Unknown{Raw: raw}).Marshal()
	must(f.t, err1, err2, err3)
	return append([]byte("k8s\x00"), object...)
}

func newFleetWithSettings(t *testing.T) *lostFleet {
	f := newLostFleet(t, "k3s")
	_, err := f.sealBundle(oldServer(), f.k3sSnapshot())
	must(t, err, f.h2.Close())
	return f
}

// nextStart returns the settings of K3s's next start, each as one text.
func nextStart(t *testing.T, r *restorer) map[string]string {
	u, err1 := r.finder.Unit(t.Context(), "k3s.service")
	given, err2 := u.Settings(r.s.K3s.ConfigDir)
	must(t, err1, err2)
	all := map[string]string{}
	for flag, values := range given {
		for _, v := range values {
			all[flag] = strings.TrimPrefix(all[flag]+" "+strings.ReplaceAll(v.Value, r.s.K3s.ConfigDir, "DIR"), " ")
		}
	}
	return all
}

func wantWords(t *testing.T, said string, all ...string) {
	t.Helper()
	for _, words := range all {
		unwanted, isUnwanted := strings.CutPrefix(words, "!")
		if strings.Contains(strings.Join(strings.Fields(said), " "), unwanted) == isUnwanted {
			t.Errorf("want %q in:\n%s", words, said)
		}
	}
}

func TestFreshHostGetsK3sSettings(t *testing.T) {
	r := newFleetWithSettings(t).k3sRestorer(nil)
	before := nextStart(t, r)
	preview, err := r.planRestore(t.Context())
	if must(t, err); !maps.Equal(before, nextStart(t, r)) {
		t.Error("the plan has changed K3s's settings")
	}
	wantWords(t, preview, "cluster-cidr: 10.52.0.0/16", "disable: servicelb,traefik", "manifests/app.yaml", "agent-token",
		"with their files: kube-apiserver-arg=tls-cert-file", "in no backup: kubelet-arg=max-pods", "!hidden-", "!for-agents", "!etcd-s3: true")

	for range 2 { // a restore may be killed, and repeat it
		must(t, r.addK3sSettings(t.Context()))
		got := nextStart(t, r)
		for flag, want := range map[string]string{
			"secrets-encryption": "true", "cluster-cidr": "10.52.0.0/16", "disable": "servicelb,traefik", "tls-san": "k3s.example",
			"kube-apiserver-arg": "audit-policy-file=DIR/suffrage-carried/kube-apiserver-arg.audit-policy-file.0 oidc-client-secret=hidden-1",
			"agent-token-file":   "DIR/suffrage-carried/agent-token.0", "etcd-s3-secret-key": "hidden-2",
			"etcd-s3": "", "kubelet-arg": "", "token-file": "", "server": "",
		} {
			if got[flag] != want {
				t.Errorf("K3s starts with %s %q, want %q", flag, got[flag], want)
			}
		}
	}
	for path, want := range map[string]string{
		r.s.K3s.ConfigDir + "/suffrage-carried/kube-apiserver-arg.audit-policy-file.0": "rules: []",
		r.s.K3s.DataDir + "/server/manifests/app.yaml":                                 "kind: Deployment",
		r.s.K3s.DataDir + "/server/manifests/coredns.yaml":                             "",
	} {
		if got, _ := os.ReadFile(path); string(got) != want { // a missing file is empty
			t.Errorf("%s has %q", path, got)
		}
	}
	if info, err := os.Stat(r.s.K3s.ConfigDir + "/suffrage-carried.yaml"); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file with secrets: %v, %v", info, err)
	}
	wantWords(t, r.describeResult(nil), "Unless this is a rehearsal", "etcd-s3: true", "config.yaml.d/suffrage-carried*")
}

func TestOwnersK3sSettingsAreNamedAndStay(t *testing.T) {
	r := newFleetWithSettings(t).k3sRestorer(hostFiles{
		"config.yaml": "cluster-cidr: 10.99.0.0/16\nsecrets-encryption: false\nflannel-backend: none\netcd-s3-secret-key: hidden-3\n" +
			"kube-apiserver-arg: [profiling=false]\ndisable: [servicelb, traefik]\n",
		"k3s/server/manifests/app.yaml":          "kind: StatefulSet",
		"config.yaml.d/" + k3sconfig.QuotaDropIn: "etcd-arg+: [quota-backend-bytes=8589934592]",
		"config.yaml.d/suffrage-carried.yaml":    "cluster-domain: of.another.cluster",
	})
	preview, err := r.planRestore(t.Context())
	must(t, err, r.addK3sSettings(t.Context()))
	wantWords(t, preview, "cluster-cidr: the backup has 10.52.0.0/16, and this host has 10.99.0.0/16 (cluster-cidr in /",
		"secrets-encryption: the backup has true, and this host has the default", "flannel-backend: the backup has the default",
		"etcd-s3-secret-key has another value here", "manifests/app.yaml has another value here", "!hidden-", "!disable:")

	got := nextStart(t, r)
	manifest, err := os.ReadFile(r.s.K3s.DataDir + "/server/manifests/app.yaml")
	must(t, err)
	all := fmt.Sprintln(got["cluster-cidr"], got["secrets-encryption"], got["flannel-backend"], got["etcd-s3-secret-key"], got["etcd-arg"],
		got["cluster-domain"]+string(manifest), strings.Fields(got["kube-apiserver-arg"])[0], got["tls-san"])
	if all != "10.99.0.0/16 false none hidden-3 quota-backend-bytes=8589934592 kind: StatefulSet profiling=false k3s.example\n" {
		t.Error(all)
	}
}

func TestSurvivorGetsNoOldSetting(t *testing.T) {
	f := newFleetWithSettings(t)
	files := oldServer()
	files["config.yaml"] = strings.Replace(files["config.yaml"], "disable: [traefik, servicelb]\n", "", 1)
	r := f.k3sRestorer(files)
	preview, err := r.planRestore(t.Context())
	if must(t, err); r.state.AddsK3sSettings {
		t.Error("the survivor gets the settings that its owner has deleted")
	}
	wantWords(t, preview, "K3s keeps its present settings. The backup has others: disable: servicelb,traefik", "!cluster-cidr")

	// A standby has the CA too, but has lost the settings of a server.
	files["data/fence.json"] = "{}"
	r = f.k3sRestorer(files)
	if _, err := r.planRestore(t.Context()); err != nil || !r.state.AddsK3sSettings {
		t.Errorf("a former server gets no settings: %v", err)
	}
}

func TestSnapshotTellsWhatItsDataShow(t *testing.T) {
	f := newLostFleet(t, "k3s")
	must(t, f.h2.Close())
	r := f.k3sRestorer(hostFiles{"config.yaml": "token: old\ndisable: [servicelb, traefik]\ncluster-domain: from.a.variable"})
	r.From = f.k3sSnapshot().Path
	preview, err := r.planRestore(t.Context())
	must(t, err, r.addK3sSettings(t.Context()))
	carried, err := os.ReadFile(filepath.Join(r.s.K3s.ConfigDir, string(additions.Carried)))
	must(t, err)
	wantWords(t, string(carried), "secrets-encryption", "secretbox", "!cluster-cidr") // a Node is no proof
	wantWords(t, preview, "has no settings of K3s", "encrypted with secretbox",
		"gets these settings: agent-token (a file) secrets-encryption: true secrets-encryption-provider: secretbox",
		"config.yaml: cluster-cidr: 10.52.0.0/16 disable-network-policy: true The old servers",
		"lack their values: kube-apiserver-arg=audit-policy-file", "!traefik", "!cluster-domain", "!***")
}

func TestAgentTokenComesFromTheData(t *testing.T) {
	f := newLostFleet(t, "k3s")
	must(t, f.h2.Close())
	snapshot := f.k3sSnapshot().Path
	for _, tt := range []struct{ name, config, ca, refusal string }{
		{name: "a fresh host"},
		{name: "the same token", config: "agent-token: K10ab::node:for-agents"},
		{name: "another token", config: "agent-token: hidden", refusal: "Take agent-token out of /"},
		{name: "another file", config: "agent-token: for-agents\nagent-token-file: ROOT/other", refusal: "Take agent-token-file out of /"},
		{name: "a survivor without it", ca: oldServerCA, refusal: "Set the agent token of that time"},
	} {
		r := f.k3sRestorer(hostFiles{"config.yaml": "token: old\n" + tt.config, "other": "hidden", "k3s/server/tls/server-ca.crt": tt.ca})
		r.From = snapshot
		preview, err := r.planRestore(t.Context())
		if wantWords(t, fmt.Sprint(preview, err), tt.refusal, "!hidden", "!for-agents"); tt.refusal != "" {
			continue
		}
		must(t, err, r.addK3sSettings(t.Context()))
		u, err1 := r.finder.Unit(t.Context(), "k3s.service")
		given, err2 := u.Settings(r.s.K3s.ConfigDir)
		must(t, err1, err2)
		if token, _ := bootstrap.ConfiguredAgentToken(given); k3sconfig.Password(token) != "for-agents" {
			t.Errorf("%s: K3s starts with the agent token %q", tt.name, token)
		}
	}
}

func TestDualStackIsNamed(t *testing.T) {
	f, old := newLostFleet(t, "k3s"), oldServer()
	old["config.yaml"] = strings.Replace(old["config.yaml"], "10.52.0.0/16", "10.52.0.0/16,fd00::/56", 1)
	_, err := f.sealBundle(old, f.k3sSnapshot())
	must(t, err, f.h2.Close())
	for config, want := range map[string]string{"": "is dual-stack", "node-ip: 10.0.0.1,fd01::1": "!is dual-stack"} {
		preview, err := f.k3sRestorer(hostFiles{"config.yaml": config}).planRestore(t.Context())
		must(t, err)
		wantWords(t, preview, want)
	}
}

func TestRestoreNamesTheK3sToInstall(t *testing.T) {
	r := newFleetWithSettings(t).k3sRestorer(nil)
	r.finder.Systemd = machinetest.Services{}
	_, err := r.planRestore(t.Context())
	wantWords(t, fmt.Sprint(err), "this host has no K3s server", "| INSTALL_K3S_VERSION=v1.35.2+k3s1 INSTALL_K3S_SKIP_START=true sh -",
		"sh - && sudo systemctl disable k3s")
}

func TestK3sVersionOfARestore(t *testing.T) {
	for _, tt := range []struct{ saved, storage, installed, want string }{
		{"v1.35.2+k3s1", "3.6.0", "v1.35.2+k3s1", ""},
		{"v1.35.2+k3s1", "3.6.0", "", ""},
		{"", "", "v1.30.1+k3s1", ""},
		{"v1.35.2+k3s1", "3.6.0", "v1.33.7+k3s3", "refused: K3s on this host is v1.33.7+k3s3, and its etcd cannot open data of etcd 3.6"},
		{"v1.35.2+k3s1", "3.6.0", "v1.33.7+k3s3", "INSTALL_K3S_VERSION=v1.35.2+k3s1 "},
		{"", "3.6.0", "v1.33.7+k3s3", "INSTALL_K3S_VERSION=v1.33.11+k3s1 "},
		{"v1.36.3+k3s1", "3.7.0", "v1.36.3+k3s1", "INSTALL_K3S_VERSION=v1.37.0+k3s1 "},
		{"v1.35.2+k3s1", "3.6.0", "v1.34.2+k3s1", "NO DOWNGRADE"},
		{"v1.33.7+k3s3", "", "v1.35.2+k3s1", "SKIPS A MINOR VERSION"},
		{"v1.35.2+k3s1", "3.6.0", "v1.36.3+k3s1", "The data are from K3s v1.35.2+k3s1, and this host has v1.36.3+k3s1."},
	} {
		o := k3sOrigin{K3sSetup: backupfile.K3sSetup{Version: tt.saved}}
		got := o.describeVersion(tt.installed)
		if err := o.checkVersion(tt.installed, tt.storage, []snapshots.Member{{Name: "h1"}}); err != nil {
			got = "refused: " + err.Error()
		}
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

func TestK3sOpensWhatItsOwnEtcdHasWritten(t *testing.T) {
	o, ofK3s := k3sOrigin{K3sSetup: backupfile.K3sSetup{Version: "v1.36.9+k3s1"}}, []snapshots.Member{{Name: "h1-0a1b2c3d"}}
	must(t, o.checkVersion("v1.36.9+k3s1", "3.7.0", ofK3s))
	wantWords(t, fmt.Sprint(o.checkVersion("v1.35.2+k3s1", "3.7.0", ofK3s)), "INSTALL_K3S_VERSION=v1.36.9+k3s1 ")

	o.Version = "v1.36.3+k3s1" // the data count more than the table
	must(t, o.checkVersion(o.Version, "3.7.0", ofK3s))
}

func TestOldK3sIsRefusedBeforeAnyChange(t *testing.T) {
	r := newFleetWithSettings(t).k3sRestorer(nil)
	program := filepath.Join(t.TempDir(), "k3s")
	must(t, os.WriteFile(program, []byte("#!/bin/sh\necho k3s version v1.33.7+k3s3\n"), 0o755))
	command := program + " server --node-name h1 --data-dir " + r.s.K3s.DataDir
	r.finder.Systemd = installedK3s{machinetest.Services{Commands: map[string]string{"k3s.service": command}}}
	origin := backupfile.Restorable{Origin: snapshots.Origin{Bootstrap: []string{"a record"}}}
	wantWords(t, fmt.Sprint(r.planK3s(t.Context(), origin, "3.6.0")), "its etcd cannot open data of etcd 3.6")
}

// A version from a bundle or a Node goes into a command that the owner pastes.
func TestVersionInTheDataIsNoCommand(t *testing.T) {
	f := newLostFleet(t, "k3s")
	o, err := readK3sOrigin(t.Context(), backupfile.K3sSetup{Version: "v1.35.2+k3s1; reboot"}, f.k3sSnapshot().Path)
	must(t, err)
	wantWords(t, o.adviseInstall(), "!reboot")
}

// stoppedK3s is installed, and has never run.
type stoppedK3s struct {
	machinetest.Services
	enabled *bool
}

func (stoppedK3s) ActiveServices(context.Context) ([]string, error) { return nil, nil }

func (s stoppedK3s) File(_ context.Context, u host.Systemd) (host.UnitFile, error) {
	command, isInstalled := s.Commands[u.Name]
	if !isInstalled {
		return host.UnitFile{Loaded: "not-found"}, nil
	}
	return host.UnitFile{Loaded: "loaded", Program: strings.Fields(command)}, nil
}

func (s stoppedK3s) Enable(_ context.Context, _ string, on bool) error {
	*s.enabled = on
	return nil
}

func (stoppedK3s) Do(context.Context, services.Job) error { return nil }

func TestK3sOnOwnEtcdComesBack(t *testing.T) {
	f := newLostFleet(t, "etcd")
	saved := f.k3sSnapshot()
	snapshot, err := os.Open(saved.Path)
	file, createErr := os.Create(f.bundle)
	must(t, err, createErr, f.h2.Close())
	sealed, err := bundle.Seal(f.key.Recipients(), "h2", saved.Time, map[string][]byte{
		bundle.K3sToken: []byte("old"),
		bundle.K3sSetup: []byte(`{"shared": {"items": {"cluster-cidr": {"values": [{"text": "10.52.0.0/16"}]}}}}`),
	})
	c := bundle.Content{Manifest: bundle.Manifest{Flavour: "etcd"}, Files: map[string][]byte{bundle.SealedPrefix + "01.age": sealed}}
	must(t, err, bundle.Write(file, f.key.Recipients(), c, snapshot, saved.Size), errors.Join(file.Close(), snapshot.Close()))

	for name, want := range map[string]string{
		"new": "K3s starts on this host", "survivor": "K3s starts on this host", "used": "stays as it is", "none": "INSTALL_K3S_VERSION=",
	} {
		r, enabled := f.restorer(f.newHost("k3s: {config_dir: ROOT/config.yaml.d}"), f.bundle), true
		dataDir, units := filepath.Join(t.TempDir(), "k3s"), map[string]string{}
		if name != "none" {
			units["k3s.service"] = "k3s server --node-name h1 --data-dir " + dataDir + " --config " + r.k3sConfigFile()
			must(t, os.WriteFile(r.k3sConfigFile(), nil, 0o600))
		}
		if name == "used" {
			must(t, os.MkdirAll(dataDir+"/server/db", 0o700))
		}
		rotated := dataDir + "/server/cred/encryption-config.json"
		if name == "survivor" {
			must(t, localk3s.WriteDatastoreDropIn(r.s), os.MkdirAll(dataDir+"/server/tls", 0o700), os.Mkdir(filepath.Dir(rotated), 0o700),
				os.WriteFile(dataDir+"/server/tls/server-ca.crt", []byte(oldServerCA), 0o600), os.WriteFile(rotated, []byte("a new key"), 0o600),
				os.WriteFile(r.k3sConfigFile(), []byte("agent-token: for-agents\ncluster-cidr: 10.52.0.0/16"), 0o600))
		}
		r.finder = localk3s.Finder{Systemd: stoppedK3s{machinetest.Services{Commands: units}, &enabled}}
		must(t, os.MkdirAll(unfinished.RestoreDir(r.s), 0o700))
		preview, err := r.planRestore(t.Context())
		must(t, err)
		wantWords(t, preview, want, "!not proven")
		for _, step := range r.listSteps() {
			if strings.HasPrefix(step.Name, "k3s-") {
				must(t, step.Do(t.Context()))
			}
		}

		if r.state.K3sClient == "" {
			if !durable.Exists(r.spareK3sDir(), "config.yaml.d/suffrage-carried.yaml") || durable.Exists(r.s.K3s.ConfigDir) || !enabled {
				t.Errorf("%s: the settings are not in a folder of their own, or K3s was changed", name)
			}
			continue
		}
		if durable.Exists(rotated) || nextStart(t, r)["datastore-endpoint"] == "" {
			t.Errorf("%s: K3s has a key that the data lack, or an early start would found a cluster", name)
		}
		token := bootstrap.ReadToken(dataDir + "/server/token")
		if token != "old" || enabled || nextStart(t, r)["cluster-cidr"] != "10.52.0.0/16" {
			t.Errorf("K3s has the token %q and %v; it is enabled before it has a datastore: %t", token, nextStart(t, r), enabled)
		}
	}
}
