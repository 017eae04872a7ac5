package scenarios

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/demo"
	"suffrage/mesh-tests/kubetest"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// Two real API servers of Kubernetes stand behind the address. The host with the address is taken down, and then
// the API server on the next one is killed. Each time the other one answers at the address. The third host has no
// API server, and never gets the address.
func TestAddressOfKubernetes(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	program := kubetest.Need(t)
	f := start(t, lab.Plan{Hosts: 3, Voters: 3, Controllers: []string{"h1", "h2"}, Period: 100 * time.Millisecond,
		Address: map[string]any{"ip": []string{shared.String() + "/24"}, "serves": []int{6443}}})
	f.up()
	heard := f.listen()
	servers := map[string]*demo.Child{}
	for _, host := range []string{"h1", "h2"} {
		servers[host] = f.apiServer(program, host)
	}
	for _, n := range f.Nodes {
		f.do(n.Enable("address"))
	}
	f.wait("an API server answers at the address", apiAnswers)
	holder := heard.last()
	other := map[string]string{"h1": "h2", "h2": "h1"}
	if other[holder] == "" {
		f.fail("%s has the address, and no API server", holder)
	}

	for _, tt := range []struct {
		fault string
		do    func() error
	}{
		{"its service is stopped", func() error { return f.Node(holder).Restart("address") }},
		{"its API server is killed", func() error { return unix.Kill(servers[holder].PID, unix.SIGKILL) }},
	} {
		began := time.Now()
		f.fault(holder+" has the address, and "+tt.fault, tt.do())
		next := other[holder]
		f.wait(next+" has the address", func() bool { return heard.last() == next })
		f.wait("its API server answers there", apiAnswers)
		t.Logf("MOVED in %.1f s: %s", heard.first(next, began).Sub(began).Seconds(), tt.fault)
		heard.expect(f, next)
		holder = next
	}
}

// apiAnswers reports whether a client gets Kubernetes's version at the address.
func apiAnswers() bool {
	c := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	r, err := c.Get("https://" + netip.AddrPortFrom(shared, 6443).String() + "/version")
	if err != nil {
		return false
	}
	defer r.Body.Close()
	return r.StatusCode == http.StatusOK
}

// apiServer starts one on a host, over the fleet's etcd.
func (f *fleet) apiServer(program, host string) *demo.Child {
	f.t.Helper()
	n := f.Node(host)
	at := func(name string) string { return filepath.Join(n.Dir, name) }
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	f.do(err)
	der, err := x509.MarshalECPrivateKey(key)
	f.do(err)
	f.do(os.WriteFile(at("sa.key"), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600))
	c, err := n.Start(f.t.Context(), "kube-apiserver", "env", "-u", "HTTPS_PROXY", "-u", "HTTP_PROXY", "-u", "ALL_PROXY", program,
		"--etcd-servers=https://"+lab.Address(n.Number).String()+":2379", "--etcd-cafile="+at(demo.CAFile), "--etcd-certfile="+at(demo.CertFile), "--etcd-keyfile="+at(demo.KeyFile),
		"--secure-port=6443", "--cert-dir="+at("kubernetes"), "--advertise-address="+lab.LANAddress(n.Number).String(), "--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+at("sa.key"), "--service-account-signing-key-file="+at("sa.key"),
		"--service-cluster-ip-range=10.96.0.0/24", "--disable-admission-plugins=ServiceAccount", "--endpoint-reconciler-type=none")
	f.do(err)
	return c
}
