package k3sconfig_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3scarry"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/k3s/k3stest"
)

func TestBundleKeys(t *testing.T) {
	for _, tt := range []struct{ config, environment, want string }{
		{"node-ip: 10.0.0.1\nnode-taint: [a]\ndisable-agent: true\ncluster-init: true\nwrite-kubeconfig-mode: 644", "", ""},
		{"flannel-backend: vxlan\ncluster-dns: 10.43.0.10\netcd-s3: false", "", ""},
		{"service-cidr: 10.43.0.0/16\ncluster-dns: 10.43.0.10", "", ""},
		{"service-cidr: 10.43.0.0/16,fd00::/112\ncluster-dns: 10.43.0.10", "", "cluster-dns service-cidr"},
		{"tls-san: ['a.lan,b.lan', '*.lan']\nnewer: x", "K3S_TOKEN=a", "tls-san=*.lan tls-san=a.lan tls-san=b.lan token"},
		{"", "AWS_ACCESS_KEY_ID=a", ""},
		{"etcd-s3: true", "AWS_ACCESS_KEY_ID=a AWS_SESSION_TOKEN=b", "etcd-s3 etcd-s3-access-key etcd-s3-session-token!"},
		{"etcd-snapshot-restrictions: [snapshot-dir, s3-bucket]", "", "etcd-snapshot-restrictions"},
		{"etcd-s3-endpoint-ca: LS0tLS1C", "", "etcd-s3-endpoint-ca"},
		{"etcd-arg: [force-new-cluster=true, name=a, 'listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1:2379']", "", ""},
		{"etcd-arg: ['listen-metrics-urls=http://0.0.0.0:2381']\nkube-scheduler-arg: bind-address=0.0.0.0", "",
			"etcd-arg=listen-metrics-urls kube-scheduler-arg=bind-address"},
		{"kube-apiserver-arg: [audit-log-path=/none/log, runtime-config=api/all=true, tls-cert-file=ROOT/config.yaml]", "",
			"kube-apiserver-arg=audit-log-path kube-apiserver-arg=runtime-config kube-apiserver-arg=tls-cert-file!"},
	} {
		h := k3stest.NewFiles(t, "config.yaml", tt.config)
		h.Environment = strings.Fields(tt.environment)
		if got := h.Keys(); got != tt.want {
			t.Errorf("%q %s: %q, want %q", tt.config, tt.environment, got, tt.want)
		}
	}
}

// What does not travel is named, without its value.
func TestOwnKeys(t *testing.T) {
	for config, want := range map[string]string{
		"node-ip: 10.0.0.1\ncluster-init: true\ntoken: a\ndisable: traefik\ntls-san: a\nselinux: false\nlog: ''": "",
		"etcd-snapshot-dir: /mnt\nadvertise-port: 443\nnewer: hunter2\nkublet-arg: a\nnot a key: a": "" +
			"advertise-port etcd-snapshot-dir kublet-arg newer",
		"node-taint: ['a=b:NoExecute', 'c.io/d:NoSchedule']\nnode-label: e=hunter2,f=g": "" +
			"node-label=e node-label=f node-taint=a node-taint=c.io/d",
		"kubelet-arg: [max-pods=9]\nkube-apiserver-arg: [advertise-address=10.0.0.1, profiling=true]": "" +
			"kube-apiserver-arg=advertise-address kubelet-arg=max-pods",
	} {
		h := k3stest.NewFiles(t, "config.yaml", config,
			"config.yaml.d/"+string(additions.Grade), "disable-apiserver: true\ndisable-controller-manager: true\ndisable-scheduler: true")
		if got := strings.Join(h.Bundle().Facts().Own, " "); got != want {
			t.Errorf("%q: %q, want %q", config, got, want)
		}
	}
	// No flag is dropped in silence.
	for _, flag := range k3sconfig.KnownFlags {
		f := k3stest.NewFiles(t, "config.yaml", flag+": "+k3sconfig.ChangedValue(flag)).Bundle().Facts()
		if len(f.Digests)+len(f.Own) == 0 && !slices.Contains(k3sconfig.ManagedFlags, flag) {
			t.Errorf("%s is neither carried nor named", flag)
		}
	}
}

// A flag of a newer K3s is named, also if it is switched off, and among more keys than a report takes.
func TestUnknownFlagsAreReported(t *testing.T) {
	config := "newer: hunter2\nnewer-switch: false\nnewer-list: [a, b]\netcd-snapshot-restrictions: all\nnode-label:"
	for i := range k3sconfig.MaxOwnKeys {
		config += "\n- label" + strconv.Itoa(i) + "=a"
	}
	config += "\nzone-aware: true"

	facts := k3stest.NewFiles(t, "config.yaml", config).Bundle().Facts()
	if got, want := strings.Join(facts.Unknown, " "), "newer newer-list newer-switch zone-aware"; got != want {
		t.Errorf("the unknown flags are %q, want %q", got, want)
	}
}

// A promoted server gets the restrictions as one list, whose order does not count.
func TestSnapshotRestrictionsTravel(t *testing.T) {
	for _, config := range []string{"[snapshot-dir, s3-bucket]", "s3-bucket,snapshot-dir"} {
		const flag = "etcd-snapshot-restrictions"
		delivered := k3stest.NewFiles(t, "config.yaml", flag+": "+config).Bundle().Deliver(flag)
		if !slices.Equal(delivered, []string{"s3-bucket,snapshot-dir"}) {
			t.Errorf("%s arrives as %q", config, delivered)
		}
	}
}

// A sender reads only regular files that its settings name, and none of K3s's keys.
func TestSenderReadsOnlyNamedFiles(t *testing.T) {
	h := k3stest.NewFiles(t, "named", "wanted", "k3s/server/relative", "wanted", "private", "hunter2", "k3s/server/cred/passwd", "hunter2",
		"nested", "users: [{user: {client-key: /etc/key}}]", "large", "")
	h.Must(errors.Join(os.Symlink(h.Path("private"), h.Path("link")), os.Symlink(h.Path("k3s/server/cred"), h.Path("keys")),
		unix.Mkfifo(h.Path("pipe"), 0o600), os.Truncate(h.Path("large"), k3sconfig.MaxCarriedFile+1)))
	for path, travels := range map[string]bool{
		"ROOT/named": true, "relative": true, "ROOT/link": false, "ROOT/pipe": false, "ROOT/k3s": false, "ROOT/large": false, "ROOT/none": false,
		"ROOT/nested": false, "cred/passwd": false, "ROOT/keys/passwd": false, "ROOT/k3s/server/manifests/../cred/passwd": false,
	} {
		h.Put("config.yaml", "private-registry: ROOT/private\nnewer: ROOT/private\nkubelet-arg: config=ROOT/private\n"+
			"kube-apiserver-arg: audit-policy-file="+path)
		b := h.Bundle()
		item := b.Items["kube-apiserver-arg=audit-policy-file"]
		if item.Manual == travels || travels && string(item.Values[0].File) != "wanted" || len(b.Items) != 1 || !travels && len(item.Values) > 0 {
			t.Errorf("%s: %+v", path, b.Items)
		}
	}
}

func TestGatewayManifestOfK3sIsNotCarried(t *testing.T) {
	for content, want := range map[string]string{
		"kind: HelmChart\nspec:\n  chart: https://%{KUBERNETES_API}%/static/charts/gateway-api-crd-1.6.103.tgz\n": "",
		"kind: CustomResourceDefinition\n": "manifests/gateway-api-crd.yaml",
	} {
		if got := k3stest.NewFiles(t, k3stest.Manifests+"gateway-api-crd.yaml", content).Keys(); got != want {
			t.Errorf("%q: the bundle has %q, want %q", content, got, want)
		}
	}
}

func TestSenderReadsOnlyOwnersManifests(t *testing.T) {
	h := k3stest.NewFiles(t, "elsewhere/private.yaml", "hunter2")
	for _, name := range strings.Fields("app.yaml sub/b.JSON traefik.yaml.skip traefik.yaml " +
		"metrics-server/auth-reader.yaml .hidden.yaml README.md") {
		h.Put(k3stest.Manifests+name, "")
	}
	h.Must(errors.Join(os.Symlink(h.Path("elsewhere"), h.Path(k3stest.Manifests+"folder")),
		os.Symlink("../../../elsewhere/private.yaml", h.Path(k3stest.Manifests+"link.yaml"))))
	const want = "manifests/app.yaml manifests/folder! manifests/link.yaml! manifests/sub/b.JSON manifests/traefik.yaml.skip"
	if got := h.Keys(); got != want {
		t.Errorf("%q, want %q", got, want)
	}

	h = k3stest.NewFiles(t)
	for _, name := range []string{"a.yaml", "b.yaml", "c.yaml"} {
		h.Must(os.Truncate(h.Put(k3stest.Manifests+name, "").Path(k3stest.Manifests+name), k3sconfig.MaxCarriedFile))
	}
	if got, want := h.Keys(), "manifests/a.yaml manifests/b.yaml manifests/c.yaml!"; got != want {
		t.Errorf("large ones: %q, want %q", got, want)
	}

	if got, want := k3stest.NewFiles(t, "k3s/server/manifests", "no folder").Keys(), "manifests!"; got != want {
		t.Errorf("a folder that cannot be read: %q, want %q", got, want)
	}

	h = k3stest.NewFiles(t)
	for i := range k3sconfig.MaxManifests + 5 {
		h.Put(fmt.Sprint(k3stest.Manifests, i, ".yaml"), "")
	}
	if items := h.Bundle().Items; len(items) != k3sconfig.MaxManifests+1 || !items[k3sconfig.UnlistedManifests].Manual {
		t.Errorf("many: %d items", len(items))
	}
}

// Reports and recorded inputs have a bundle's facts. A reader who guesses every secret cannot
// confirm the guess without the cluster's key.
func TestFactsRevealNoSecret(t *testing.T) {
	server := func(secret, key string) *k3stest.Files {
		h := k3stest.NewFiles(t, "k3s/server/tls/server-ca.key", key, "tokens.csv", secret, k3stest.Manifests+"secret.yaml", secret,
			"config.yaml", strings.ReplaceAll(
				"etcd-s3: true\netcd-s3-proxy: http://u:SECRET@p\netcd-arg: auth-token=SECRET\n"+
					"kube-apiserver-arg: token-auth-file=ROOT/tokens.csv\nnewer: SECRET", "SECRET", secret))
		h.Flags, h.Environment = "--token -"+secret+" --etcd-s3-access-key -"+secret,
			[]string{"K3S_AGENT_TOKEN=" + secret, "AWS_SECRET_ACCESS_KEY=" + secret}
		return h
	}
	facts := server("hunter2", "key").Bundle().Facts()
	if text, _ := json.Marshal(facts); bytes.Contains(text, []byte("hunter2")) || len(facts.Digests) != 9 {
		t.Errorf("the facts are %s", text)
	}
	twin, changed := server("hunter2", "key").Bundle().Facts(), server("hunter3", "key").Bundle().Facts()
	guess, keyless := server("hunter2", "guessed").Bundle().Facts(), server("hunter2", "").Bundle().Facts()
	for key, digest := range facts.Digests {
		if digest == k3scarry.AnyValue || digest == k3scarry.NotCarried {
			continue
		}
		_, hash, _ := strings.Cut(digest, ":")
		if strings.HasSuffix(guess.Digests[key], hash) || keyless.Digests[key] != k3scarry.AnyValue {
			t.Errorf("%s: its digest does not depend on the cluster's key", key)
		}
		if twin.Digests[key] != digest || changed.Digests[key] == digest && key != "etcd-s3" {
			t.Errorf("%s: servers cannot compare it", key)
		}
	}
}

func TestDecodeBundleLimits(t *testing.T) {
	for why, answer := range map[string]io.Reader{
		"too large":  io.MultiReader(strings.NewReader(`{"items":{}}`), bytes.NewReader(bytes.Repeat([]byte(" "), k3sconfig.MaxBundle))),
		"no items":   strings.NewReader(`{}`),
		"wrong type": strings.NewReader(`{"items":{"hunter2":{"manual":12345}}}`),
	} {
		if _, err := k3sconfig.DecodeBundle(answer); err == nil || strings.Contains(err.Error(), "hunter2") ||
			strings.Contains(err.Error(), "12345") {
			t.Errorf("%s: %v", why, err)
		}
	}
}
