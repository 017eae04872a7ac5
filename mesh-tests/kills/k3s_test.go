package kills

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

const (
	k3sProgram  = "/usr/local/bin/k3s"
	k3sUnitFile = "/etc/systemd/system/k3s.service"
	k3sToken    = "token-of-the-test"
	k3sMember   = "h1-0a1b2c3d"
)

var (
	k3sPaths = distro.K3s.Paths
	k3sPeers = map[string]string{k3sMember: "https://" + addressOf(1) + ":2380"}
)

// fakeK3s is a K3s server on h1. It chooses its datastore as K3s does. Its API server keeps the objects in memory.
type fakeK3s struct {
	api fakeAPI
	// store is the datastore of its last start.
	store move.Store
}

// newK3sHost returns the only host of a fleet whose etcd K3s runs.
func newK3sHost(t *testing.T) *testHost {
	h := newBareHost(t, 1)
	h.k3s = &fakeK3s{api: fakeAPI{objects: map[string][]byte{}}}
	installK3s(t)
	must(t, h.Enable(t.Context(), k3sUnit, true), h.runJob(host.JobStart, k3sUnit))
	h.initFleet(0)
	h.writeMarker()
	h.awaitFleet("etcd has K3s's keys", func(ctx context.Context, f *fleet.Client) error {
		_, err1 := f.KV.Put(ctx, bootstrap.Key(k3sToken), sealEmptyBootstrap(t))
		_, err2 := f.KV.Put(ctx, snapshots.K3sKey, "[]")
		return errors.Join(err1, err2)
	})
	return h
}

func installK3s(t *testing.T) {
	certificate, key := newK3sCertificate(t)
	ca, _, _ := k3sPaths.EtcdTLS()
	kubeconfig := `{"current-context": "k3s", "contexts": [{"name": "k3s", "context": {"cluster": "k3s", "user": "admin"}}],
		"users": [{"name": "admin", "user": {"token": "admin"}}],
		"clusters": [{"name": "k3s", "cluster": {"server": "https://127.0.0.1:6443", "certificate-authority": "` + ca + `"}}]}`
	must(t, os.MkdirAll(filepath.Dir(k3sPaths.Datastore()), 0o700), member.Create(k3sPaths.Datastore(), k3sMember, k3sPeers, "k3s"))
	for name, content := range map[string]string{
		"agent/server-ca.crt":           certificate,
		"server/tls/server-ca.crt":      certificate,
		"server/tls/etcd/server-ca.crt": certificate,
		"server/tls/etcd/client.crt":    certificate,
		"server/tls/etcd/client.key":    key,
		"server/cred/admin.kubeconfig":  kubeconfig,
		"server/token":                  k3sToken,
		"server/db/etcd/name":           k3sMember,
	} {
		writeFile(t, filepath.Join(k3sPaths.DataDir, name), content)
	}
	writeFile(t, "/etc/rancher/k3s/config.yaml", "node-name: h1\nnode-ip: "+addressOf(1)+"\n")
	writeFile(t, k3sUnitFile, "[Service]\nExecStart="+k3sProgram+" server\n[Install]\nWantedBy=multi-user.target\n")
	must(t, os.MkdirAll(filepath.Dir(k3sProgram), 0o755), os.Symlink(testProgram, k3sProgram))
}

// newK3sCertificate returns one certificate that stands for all of K3s's: its CAs, its servers and its clients.
func newK3sCertificate(t *testing.T) (certificate, key string) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true,
		DNSNames: []string{"kubernetes.default.svc"}, IPAddresses: []net.IP{net.ParseIP("127.0.0.1"), net.ParseIP(addressOf(1))},
	}
	template.Subject.CommonName = "k3s"
	signed, err1 := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	encoded, err2 := x509.MarshalPKCS8PrivateKey(private)
	must(t, err1, err2)
	toPEM := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return toPEM("CERTIFICATE", signed), toPEM("PRIVATE KEY", encoded)
}

// sealEmptyBootstrap returns a bootstrap record of K3s that has no files.
func sealEmptyBootstrap(t *testing.T) string {
	key, err1 := pbkdf2.Key(sha1.New, k3sToken, []byte("salt"), 4096, 32)
	block, err2 := aes.NewCipher(key)
	gcm, err3 := cipher.NewGCMWithRandomNonce(block)
	must(t, err1, err2, err3)
	return "salt:" + base64.StdEncoding.EncodeToString(gcm.Seal(nil, nil, []byte("{}"), nil))
}

func (k *fakeK3s) start() (stop func(), err error) {
	stopEtcd := func() {}
	switch {
	case durable.Exists(k3sPaths.Datastore(), "member"): // K3s then ignores every endpoint
		k.store = move.Embedded
		if stopEtcd, err = startK3sEtcd(); err != nil {
			return nil, err
		}
	case durable.Exists(k3sPaths.ConfigDir, localk3s.DatastoreDropIn):
		k.store = move.Endpoint
	default:
		return nil, errors.New("K3s would start with an empty datastore")
	}
	l, err := net.Listen("tcp", ":6443")
	if err != nil {
		return nil, err
	}
	_, certificate, key := k3sPaths.EtcdTLS()
	server := &http.Server{Handler: &k.api}
	go func() { _ = server.ServeTLS(l, certificate, key) }() // until it is closed
	return func() { server.Close(); l.Close(); stopEtcd() }, nil
}

func startK3sEtcd() (stop func(), err error) {
	name, err := os.ReadFile(filepath.Join(k3sPaths.Datastore(), "name"))
	if err != nil {
		return nil, err
	}
	at := func(address string) []url.URL { return []url.URL{{Scheme: "https", Host: address}} }
	ca, certificate, key := k3sPaths.EtcdTLS()
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir, cfg.LogLevel = string(name), k3sPaths.Datastore(), "panic"
	cfg.ListenPeerUrls, cfg.AdvertisePeerUrls = at(addressOf(1)+":2380"), at(addressOf(1)+":2380")
	cfg.ListenClientUrls, cfg.AdvertiseClientUrls = at("0.0.0.0:2379"), at(addressOf(1)+":2379")
	cfg.ClientTLSInfo = transport.TLSInfo{TrustedCAFile: ca, CertFile: certificate, KeyFile: key}
	cfg.PeerTLSInfo = cfg.ClientTLSInfo
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, err
	}
	<-e.Server.ReadyNotify()
	return e.Close, nil
}

// resetK3s is k3s server --cluster-reset.
func resetK3s(ctx context.Context, args []string) error {
	for _, arg := range args {
		if snapshot, ok := strings.CutPrefix(arg, "--cluster-reset-restore-path="); ok {
			dir := k3sPaths.Datastore()
			if err := os.RemoveAll(dir); err != nil {
				return err
			}
			_, err := snapshots.Restore(ctx, snapshot, snapshots.RestoreOptions{Dir: dir, Name: k3sMember, Cluster: k3sPeers})
			return errors.Join(err, os.WriteFile(filepath.Join(dir, "name"), []byte(k3sMember), 0o600))
		}
	}
	return fmt.Errorf("this K3s only restores, and got %q", args)
}

// fakeAPI stores objects by their paths. It checks no permission and no version.
type fakeAPI struct {
	mu      sync.Mutex
	objects map[string][]byte
	version int
}

// fixedAnswers are chosen by the end of a path.
var fixedAnswers = map[string]string{
	"/version":                   `{"gitVersion": "v1.35.0+k3s1"}`,
	"/endpointslices/kubernetes": `{"endpoints": [{"addresses": ["` + addressOf(1) + `"]}]}`,
	"/token":                     `{"status": {"token": "issued"}}`,
	"/etcdsnapshotfiles":         `{}`,
	"/nodes":                     `{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadataList", "items": [{"metadata": {"name": "h1"}}]}`,
	"/nodes/h1":                  `{"apiVersion": "meta.k8s.io/v1", "kind": "PartialObjectMetadata", "metadata": {"name": "h1"}}`,
}

func (a *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	at := r.URL.Path
	for end, answer := range fixedAnswers {
		if strings.HasSuffix(at, end) {
			fmt.Fprint(w, answer)
			return
		}
	}
	var object map[string]any
	_ = json.NewDecoder(r.Body).Decode(&object) // only a write has one
	if metadata, ok := object["metadata"].(map[string]any); ok {
		if r.Method == http.MethodPost {
			at += fmt.Sprint("/", metadata["name"])
		}
		a.version++
		metadata["resourceVersion"], metadata["name"] = fmt.Sprint(a.version), filepath.Base(at) // a patch has no name
		a.objects[at], _ = json.Marshal(object)
	}
	switch {
	case r.Method == http.MethodDelete:
		delete(a.objects, at)
	case a.objects[at] != nil:
		_, _ = w.Write(a.objects[at])
	case strings.HasSuffix(at, "/leases"), strings.HasSuffix(at, "/secrets"):
		a.writeList(w, at)
	default:
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, `{"apiVersion": "v1", "kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}`)
	}
}

func (a *fakeAPI) writeList(w io.Writer, collection string) {
	var items [][]byte
	for at, object := range a.objects {
		if filepath.Dir(at) == collection {
			items = append(items, object)
		}
	}
	fmt.Fprintf(w, `{"metadata": {"resourceVersion": "%d"}, "items": [%s]}`, a.version, bytes.Join(items, []byte(",")))
}
