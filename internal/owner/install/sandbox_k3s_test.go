package install

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/rules/distro"
)

// startK3s makes the host a K3s server, with a real etcd and a small API server.
func (h *sandboxHost) startK3s() {
	dirs := distro.K3s.Paths
	h.running = distro.K3s.ServerUnit
	h.write("/etc/systemd/system/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s server --node-name h1 --node-ip 127.0.0.1\n")
	h.write(h.link(h.running), "")
	h.write("/usr/local/bin/k3s", "#!/bin/sh\necho '"+k3sVersion+"'\n")
	h.write(dirs.DataDir+"/server/token", "secret\n")

	s := h.createOtherFleet("h1", "127.0.0.1", nil).Settings // only for etcd's certificates
	s.Member.DataDir = dirs.Datastore()
	ca, cert, key := dirs.EtcdTLS()
	must(h.t, os.MkdirAll(filepath.Dir(ca), 0o700), os.Symlink(s.Etcd.CA, ca), os.Symlink(s.Etcd.Cert, cert), os.Symlink(s.Etcd.Key, key))
	must(h.t, os.MkdirAll(filepath.Dir(dirs.Datastore()), 0o700))
	h.stopK3s = h.startEtcd(s)
	h.write(memberNameFile, "h1")

	h.api = &apiServer{objects: map[string][]byte{}}
	trusted := dirs.DataDir + "/server/tls/server-ca.crt"
	h.write(trusted, h.api.start(h.t))
	h.write(localk3s.AdminKubeconfig(settings.DefaultFor(distro.K3s)), `
clusters: [{name: k3s, cluster: {server: "https://127.0.0.1:6443", certificate-authority: `+trusted+`}}]
users: [{name: admin, user: {token: admin}}]
contexts: [{name: k3s, context: {cluster: k3s, user: admin}}]
current-context: k3s
`)
}

const k3sVersion = "k3s version v1.36.3+k3s1 (abc)"

// startContainers is startK3s for a host in containers. Their managers know all units without a file from init.
func (h *sandboxHost) startContainers() {
	h.startK3s()
	for _, unit := range []string{machine.AgentUnit, machine.ControllerUnit, machine.AuthorityUnit} {
		h.write("/etc/systemd/system/"+unit, "")
	}
	must(h.t, os.Mkdir(settings.Default().Data, 0o755)) // a volume
	h.t.Setenv("SUFFRAGE_CONTAINER", "1")
	machinetest.UseManager(h.t, containerManager{h})
}

// containerManager is a standby.Container.
type containerManager struct{ *sandboxHost }

func (containerManager) K3sVersion(context.Context) (string, error) { return k3sVersion, nil }

func (containerManager) K3sHasFlag(context.Context, string) (bool, error) { return true, nil }

// apiServer stores objects by their paths, and gives every account the same token.
type apiServer struct {
	mu      sync.Mutex
	objects map[string][]byte
}

const apiToken = "token-of-the-test"

// start serves on all addresses of the sandbox, and returns the certificate.
func (a *apiServer) start(t *testing.T) string {
	public, private, keyErr := ed25519.GenerateKey(nil)
	names := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"kubernetes.default.svc"}, IPAddresses: []net.IP{{127, 0, 0, 1}}}
	cert, certErr := x509.CreateCertificate(rand.Reader, names, names, public, private)
	listener, err := tls.Listen("tcp", ":6443", &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: private}}, NextProtos: []string{"h2"}})
	must(t, keyErr, certErr, err)
	server := &http.Server{Handler: a, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
}

func (a *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	var object struct{ Metadata struct{ Name string } }
	_ = json.Unmarshal(body, &object) // only writes have a body
	a.mu.Lock()
	defer a.mu.Unlock()
	answer := []byte("{}")
	switch path := r.URL.Path; {
	case path == "/readyz", path == "/version", path == "/api/v1/nodes":
	case strings.HasSuffix(path, "/token"):
		answer = []byte(`{"status": {"token": "` + apiToken + `"}}`)
	case r.Method == http.MethodPost:
		a.objects[path+"/"+object.Metadata.Name] = body
	case r.Method == http.MethodPatch:
		a.objects[path] = body
	case r.Method == http.MethodDelete:
		maps.DeleteFunc(a.objects, func(p string, _ []byte) bool { return strings.HasPrefix(p+"/", path+"/") })
	case a.objects[path] == nil:
		http.NotFound(w, r)
		return
	default:
		answer = a.objects[path]
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(answer)
}

// paths leaves out the host list, which the CA writes at a time of its own.
func (a *apiServer) paths() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.objects)), func(path string) bool { return strings.Contains(path, "/configmaps/") })
}
