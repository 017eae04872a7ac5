package host

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"suffrage/membership"
)

// k3sFiles is K3s's installation on one host. In texts, ROOT stands for its folder.
type k3sFiles struct {
	t           *testing.T
	root        string
	flags       string
	environment []string
}

const manifests = "k3s/server/manifests/"

// newK3sFiles takes paths and their contents in turn.
func newK3sFiles(t *testing.T, files ...string) *k3sFiles {
	return (&k3sFiles{t: t, root: t.TempDir()}).put("k3s/server/tls/server-ca.key", "the cluster's key", "k3s/server/db/etcd/member/wal", "", "k3s/server/db/etcd/name", "h1").put(files...)
}

func (h *k3sFiles) path(name string) string { return filepath.Join(h.root, name) }

func (h *k3sFiles) put(files ...string) *k3sFiles {
	h.t.Helper()
	for pair := range slices.Chunk(files, 2) {
		path := h.path(pair[0])
		h.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(strings.ReplaceAll(pair[1], "ROOT", h.root)), 0o600)))
	}
	return h
}

func (h *k3sFiles) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *k3sFiles) unit() K3sUnit {
	return K3sUnit{Name: "k3s.service", UnitFile: UnitFile{Program: strings.Fields("k3s server " + h.flags), Environment: h.environment, EnvironmentFiles: []string{}}}
}

func (h *k3sFiles) bundle() Bundle {
	h.t.Helper()
	b, err := h.unit().Bundle(h.path("config.yaml.d"), h.path("k3s"))
	h.must(err)
	return b
}

// keys lists the bundle's keys. Those that cannot travel end in "!".
func (h *k3sFiles) keys() string {
	var keys []string
	for key, item := range h.bundle().Items {
		if item.Manual {
			key += "!"
		}
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return strings.Join(keys, " ")
}

// serverFlags are the flags of "k3s server" that its agent does not have, in K3s 1.36.
const serverFlags = `advertise-address advertise-port agent-token agent-token-file apiserver-bind-address apiserver-port cluster-cidr
cluster-dns cluster-domain cluster-init cluster-reset cluster-reset-restore-path config datastore-cafile datastore-certfile
datastore-endpoint datastore-keyfile default-local-storage-path disable disable-agent disable-apiserver disable-cloud-controller
disable-controller-manager disable-etcd disable-helm-controller disable-kube-proxy disable-network-policy disable-scheduler
egress-selector-mode embedded-registry etcd-arg etcd-disable-snapshots etcd-expose-metrics etcd-s3 etcd-s3-access-key etcd-s3-bucket
etcd-s3-bucket-lookup-type etcd-s3-config-secret etcd-s3-endpoint etcd-s3-endpoint-ca etcd-s3-folder etcd-s3-insecure etcd-s3-proxy
etcd-s3-region etcd-s3-retention etcd-s3-secret-key etcd-s3-session-token etcd-s3-skip-ssl-verify etcd-s3-timeout etcd-snapshot-compress
etcd-snapshot-dir etcd-snapshot-name etcd-snapshot-reconcile-interval etcd-snapshot-retention etcd-snapshot-schedule-cron flannel-backend
flannel-external-ip flannel-ipv6-masq helm-controller-arg helm-job-image https-listen-port kine-tls kube-apiserver-arg
kube-cloud-controller-arg kube-cloud-controller-manager-arg kube-controller-arg kube-controller-manager-arg kube-scheduler-arg
secrets-encryption secrets-encryption-provider service-cidr service-node-port-range servicelb-namespace supervisor-metrics supervisor-port
system-default-registry tls-san tls-san-security write-kubeconfig write-kubeconfig-group write-kubeconfig-mode write-kubeconfig-name`

func TestEveryServerFlagIsClassified(t *testing.T) {
	for _, flag := range strings.Fields(serverFlags) {
		if _, carried := defaultOf(flag); !KnownK3sFlag(flag) || carried && slices.Contains(hostFlags, flag) || slices.Contains(agentFlags, flag) {
			t.Errorf("%s is in no class, or in two", flag)
		}
	}
	for _, flag := range slices.Concat(hostFlags, argumentFlags, slices.Collect(maps.Keys(equalFlags)), slices.Collect(maps.Keys(carriedFlags))) {
		if !slices.Contains(strings.Fields(serverFlags), flag) && !slices.Contains(newerFlags, flag) {
			t.Errorf("K3s has no flag %s", flag)
		}
	}
}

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
		{"etcd-arg: ['listen-metrics-urls=http://0.0.0.0:2381']\nkube-scheduler-arg: bind-address=0.0.0.0", "", "etcd-arg=listen-metrics-urls kube-scheduler-arg=bind-address"},
		{"kube-apiserver-arg: [audit-log-path=/none/log, runtime-config=api/all=true, tls-cert-file=ROOT/config.yaml]", "",
			"kube-apiserver-arg=audit-log-path kube-apiserver-arg=runtime-config kube-apiserver-arg=tls-cert-file!"},
	} {
		h := newK3sFiles(t, "config.yaml", tt.config)
		h.environment = strings.Fields(tt.environment)
		if got := h.keys(); got != tt.want {
			t.Errorf("%q %s: %q, want %q", tt.config, tt.environment, got, tt.want)
		}
	}
}

// What does not travel is named, without its value.
func TestOwnKeys(t *testing.T) {
	for config, want := range map[string]string{
		"node-ip: 10.0.0.1\ncluster-init: true\ntoken: a\ndisable: traefik\ntls-san: a\nselinux: false\nlog: ''": "",
		"etcd-snapshot-dir: /mnt\nadvertise-port: 443\nnewer: hunter2\nkublet-arg: a\nnot a key: a":              "advertise-port etcd-snapshot-dir kublet-arg newer",
		"node-taint: ['a=b:NoExecute', 'c.io/d:NoSchedule']\nnode-label: e=hunter2,f=g":                          "node-label=e node-label=f node-taint=a node-taint=c.io/d",
		"kubelet-arg: [max-pods=9]\nkube-apiserver-arg: [advertise-address=10.0.0.1, profiling=true]":            "kube-apiserver-arg=advertise-address kubelet-arg=max-pods",
	} {
		h := newK3sFiles(t, "config.yaml", config,
			"config.yaml.d/"+gradeDropIn, "disable-apiserver: true\ndisable-controller-manager: true\ndisable-scheduler: true")
		if got := strings.Join(h.bundle().Facts().Own, " "); got != want {
			t.Errorf("%q: %q, want %q", config, got, want)
		}
	}
	// No flag is dropped in silence.
	for _, flag := range knownFlags {
		value := map[flagType]string{switchFlag: "true"}[flagTypeOf(flag)]
		if fallback, _ := defaultOf(flag); fallback == "true" {
			value = "false"
		}
		if f := newK3sFiles(t, "config.yaml", flag+": "+cmp.Or(value, "a")).bundle().Facts(); len(f.Digests)+len(f.Own) == 0 && !slices.Contains(managedFlags, flag) {
			t.Errorf("%s is neither carried nor named", flag)
		}
	}
}

// A flag of a newer K3s is named, also if it is switched off, and among more keys than a report takes.
func TestUnknownFlagsAreReported(t *testing.T) {
	config := "newer: hunter2\nnewer-switch: false\nnewer-list: [a, b]\netcd-snapshot-restrictions: all\nnode-label:"
	for i := range maxOwnKeys {
		config += "\n- label" + strconv.Itoa(i) + "=a"
	}
	config += "\nzone-aware: true"

	facts := newK3sFiles(t, "config.yaml", config).bundle().Facts()
	if got, want := strings.Join(facts.Unknown, " "), "newer newer-list newer-switch zone-aware"; got != want {
		t.Errorf("the unknown flags are %q, want %q", got, want)
	}
}

// A promoted server gets the restrictions as one list, whose order does not count.
func TestSnapshotRestrictionsTravel(t *testing.T) {
	for _, config := range []string{"[snapshot-dir, s3-bucket]", "s3-bucket,snapshot-dir"} {
		items := newK3sFiles(t, "config.yaml", restrictionsFlag+": "+config).bundle().Items
		delivered := newDelivery("", []string{restrictionsFlag}, items, nil).flags[restrictionsFlag]
		if !items[restrictionsFlag].isValid(restrictionsFlag) || !slices.Equal(delivered, []string{"s3-bucket,snapshot-dir"}) {
			t.Errorf("%s arrives as %q", config, delivered)
		}
	}
}

// A sender reads only regular files that its settings name, and none of K3s's keys.
func TestSenderReadsOnlyNamedFiles(t *testing.T) {
	h := newK3sFiles(t, "named", "wanted", "k3s/server/relative", "wanted", "private", "hunter2", "k3s/server/cred/passwd", "hunter2",
		"nested", "users: [{user: {client-key: /etc/key}}]", "large", "")
	h.must(errors.Join(os.Symlink(h.path("private"), h.path("link")), os.Symlink(h.path("k3s/server/cred"), h.path("keys")),
		unix.Mkfifo(h.path("pipe"), 0o600), os.Truncate(h.path("large"), maxCarriedFile+1)))
	for path, travels := range map[string]bool{
		"ROOT/named": true, "relative": true, "ROOT/link": false, "ROOT/pipe": false, "ROOT/k3s": false, "ROOT/large": false, "ROOT/none": false,
		"ROOT/nested": false, "cred/passwd": false, "ROOT/keys/passwd": false, "ROOT/k3s/server/manifests/../cred/passwd": false,
	} {
		h.put("config.yaml", "private-registry: ROOT/private\nnewer: ROOT/private\nkubelet-arg: config=ROOT/private\nkube-apiserver-arg: audit-policy-file="+path)
		b := h.bundle()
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
		if got := newK3sFiles(t, manifests+"gateway-api-crd.yaml", content).keys(); got != want {
			t.Errorf("%q: the bundle has %q, want %q", content, got, want)
		}
	}
}

func TestSenderReadsOnlyOwnersManifests(t *testing.T) {
	h := newK3sFiles(t, "elsewhere/private.yaml", "hunter2")
	for _, name := range strings.Fields("app.yaml sub/b.JSON traefik.yaml.skip traefik.yaml metrics-server/auth-reader.yaml .hidden.yaml README.md") {
		h.put(manifests+name, "")
	}
	h.must(errors.Join(os.Symlink(h.path("elsewhere"), h.path(manifests+"folder")), os.Symlink("../../../elsewhere/private.yaml", h.path(manifests+"link.yaml"))))
	if got, want := h.keys(), "manifests/app.yaml manifests/folder! manifests/link.yaml! manifests/sub/b.JSON manifests/traefik.yaml.skip"; got != want {
		t.Errorf("%q, want %q", got, want)
	}

	h = newK3sFiles(t)
	for _, name := range []string{"a.yaml", "b.yaml", "c.yaml"} {
		h.must(os.Truncate(h.put(manifests+name, "").path(manifests+name), maxCarriedFile))
	}
	if got, want := h.keys(), "manifests/a.yaml manifests/b.yaml manifests/c.yaml!"; got != want {
		t.Errorf("large ones: %q, want %q", got, want)
	}

	if got, want := newK3sFiles(t, "k3s/server/manifests", "no folder").keys(), "manifests!"; got != want {
		t.Errorf("a folder that cannot be read: %q, want %q", got, want)
	}

	h = newK3sFiles(t)
	for i := range maxManifests + 5 {
		h.put(fmt.Sprint(manifests, i, ".yaml"), "")
	}
	if items := h.bundle().Items; len(items) != maxManifests+1 || !items[unlistedManifests].Manual {
		t.Errorf("many: %d items", len(items))
	}
}

// Reports and recorded inputs have a bundle's facts. A reader who guesses every secret cannot
// confirm the guess without the cluster's key.
func TestFactsRevealNoSecret(t *testing.T) {
	server := func(secret, key string) *k3sFiles {
		h := newK3sFiles(t, "k3s/server/tls/server-ca.key", key, "tokens.csv", secret, manifests+"secret.yaml", secret, "config.yaml", strings.ReplaceAll(
			"etcd-s3: true\netcd-s3-proxy: http://u:SECRET@p\netcd-arg: auth-token=SECRET\nkube-apiserver-arg: token-auth-file=ROOT/tokens.csv\nnewer: SECRET", "SECRET", secret))
		h.flags, h.environment = "--token -"+secret+" --etcd-s3-access-key -"+secret, []string{"K3S_AGENT_TOKEN=" + secret, "AWS_SECRET_ACCESS_KEY=" + secret}
		return h
	}
	facts := server("hunter2", "key").bundle().Facts()
	if text, _ := json.Marshal(facts); bytes.Contains(text, []byte("hunter2")) || len(facts.Digests) != 9 {
		t.Errorf("the facts are %s", text)
	}
	twin, changed := server("hunter2", "key").bundle().Facts(), server("hunter3", "key").bundle().Facts()
	guess, keyless := server("hunter2", "guessed").bundle().Facts(), server("hunter2", "").bundle().Facts()
	for key, digest := range facts.Digests {
		if digest == membership.AnyValue || digest == membership.NotCarried {
			continue
		}
		_, hash, _ := strings.Cut(digest, ":")
		if strings.HasSuffix(guess.Digests[key], hash) || keyless.Digests[key] != membership.AnyValue {
			t.Errorf("%s: its digest does not depend on the cluster's key", key)
		}
		if twin.Digests[key] != digest || changed.Digests[key] == digest && key != "etcd-s3" {
			t.Errorf("%s: servers cannot compare it", key)
		}
	}
}

func TestDecodeBundleLimits(t *testing.T) {
	for why, answer := range map[string]io.Reader{
		"too large":  io.MultiReader(strings.NewReader(`{"items":{}}`), bytes.NewReader(bytes.Repeat([]byte(" "), MaxBundle))),
		"no items":   strings.NewReader(`{}`),
		"wrong type": strings.NewReader(`{"items":{"hunter2":{"manual":12345}}}`),
	} {
		if _, err := DecodeBundle(answer); err == nil || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "12345") {
			t.Errorf("%s: %v", why, err)
		}
	}
}
