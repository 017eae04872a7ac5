package observe

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/demo"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/lab"
)

const (
	servers = 3
	// patience is beyond what a busy machine takes for anything here.
	patience = time.Minute
)

// cluster is three hosts with the etcd of a K3s server. Hosts count from 1.
type cluster struct {
	t       *testing.T
	network *lab.Network
	hosts   map[int]*lab.Host
	disks   map[int]*lab.Disk
	client  *clientv3.Client
	// commands start etcd, and pids are its processes.
	commands map[int][]string
	pids     map[int]int
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func closeAtEnd(t *testing.T, close func() error) {
	t.Cleanup(func() {
		if err := close(); err != nil {
			t.Error(err)
		}
	})
}

func urlOf(host, port int) string { return fmt.Sprintf("https://%s:%d", lab.Address(host), port) }

// memberName has K3s's form: the Node's name and a hash.
func memberName(host int) string { return fmt.Sprintf("h%d-5e1f0a2%d", host, host) }

// newCluster gives the hosts in withDisk a disk that can be slow. The others keep their data in memory.
func newCluster(t *testing.T, program string, withDisk []int) *cluster {
	network, err := lab.NewNetwork(servers)
	must(t, err)
	closeAtEnd(t, network.Close)
	c := &cluster{t: t, network: network, hosts: map[int]*lab.Host{}, disks: map[int]*lab.Disk{}}
	c.commands, c.pids = map[int][]string{}, map[int]int{}
	dir := t.TempDir()
	for _, n := range withDisk {
		at := filepath.Join(dir, fmt.Sprint(n), "server/db")
		must(t, os.MkdirAll(at, 0o700))
		c.disks[n], err = lab.MountDisk(t.TempDir(), at)
		must(t, err)
		closeAtEnd(t, c.disks[n].Close)
	}
	cfg, supervisor := etcd.DefaultConfig(), demo.NewSupervisor()
	cert, key := newCertificate(t)
	for n := 1; n <= servers; n++ {
		h, err := lab.NewHost(network, supervisor, n, filepath.Join(dir, fmt.Sprint(n)))
		must(t, err)
		closeAtEnd(t, h.Close)
		c.hosts[n] = h
		tls := filepath.Join(h.Dir, "server/tls/etcd")
		must(t, os.MkdirAll(tls, 0o700))
		cfg.CA, cfg.Cert, cfg.Key = tls+"/server-ca.crt", tls+"/client.crt", tls+"/client.key"
		for file, content := range map[string][]byte{cfg.CA: cert, cfg.Cert: cert, cfg.Key: key} {
			must(t, os.WriteFile(file, content, 0o600))
		}
		for link, file := range map[string]string{"peer-ca.crt": cfg.CA, "peer-server-client.crt": cfg.Cert, "peer-server-client.key": cfg.Key} {
			must(t, os.Link(file, filepath.Join(tls, link)))
		}
		// The lab names a proxy that does not answer, and etcd would use it for its peers.
		c.commands[n] = append([]string{"env", "NO_PROXY=*", program}, k3sFlags(h, cfg)...)
		c.start(n)
		cfg.Endpoints = append(cfg.Endpoints, urlOf(n, 2379))
	}
	t.Cleanup(func() {
		for _, h := range c.hosts {
			if log, _ := os.ReadFile(filepath.Join(h.Dir, "etcd.log")); t.Failed() {
				t.Logf("etcd on %s:\n%s", h.Name, log[max(0, len(log)-2000):])
			}
		}
	})
	polltest.NoError(t, patience, "etcd listens", func() (err error) {
		c.client, err = cfg.Client()
		return err
	})
	closeAtEnd(t, c.client.Close)
	return c
}

func (c *cluster) start(host int) {
	child, err := c.hosts[host].Start(c.t.Context(), "etcd", c.commands[host]...)
	must(c.t, err)
	c.pids[host] = child.PID
}

// k3sFlags are K3s's defaults: ETCD.cluster in its pkg/etcd/etcd.go. The metrics are on loopback,
// and the client port serves no HTTP.
func k3sFlags(h *lab.Host, files etcd.Config) []string {
	var members []string
	for n := 1; n <= servers; n++ {
		members = append(members, memberName(n)+"="+urlOf(n, 2380))
	}
	client, peer := urlOf(h.Number, 2379), urlOf(h.Number, 2380)
	flags := []string{"--name=" + memberName(h.Number), "--data-dir=" + filepath.Join(h.Dir, "server/db/etcd"),
		"--listen-client-urls=https://127.0.0.1:2379," + client, "--advertise-client-urls=" + client,
		"--listen-peer-urls=https://127.0.0.1:2380," + peer, "--initial-advertise-peer-urls=" + peer,
		"--listen-client-http-urls=https://127.0.0.1:2382", "--listen-metrics-urls=http://127.0.0.1:2381",
		"--initial-cluster=" + strings.Join(members, ","), "--election-timeout=5000", "--heartbeat-interval=500", "--log-level=warn"}
	for _, side := range []string{"--", "--peer-"} {
		flags = append(flags, side+"client-cert-auth", side+"trusted-ca-file="+files.CA, side+"cert-file="+files.Cert, side+"key-file="+files.Key)
	}
	return flags
}

// newCertificate returns a certificate and its key in PEM. The certificate is its own CA, and names every host.
func newCertificate(t *testing.T) (cert, key []byte) {
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	template.Subject.CommonName = "etcd"
	for n := 1; n <= servers; n++ {
		template.IPAddresses = append(template.IPAddresses, lab.Address(n).AsSlice())
	}
	cert, err = x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	key, err = x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}

// lead makes a host etcd's leader, once all members answer.
func (c *cluster) lead(host int) {
	polltest.NoError(c.t, patience, memberName(host)+" leads", func() error {
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		defer cancel()
		if _, err := c.client.Put(ctx, "key", ""); err != nil {
			return err
		}
		var id, leader uint64
		for n := 1; n <= servers; n++ {
			s, err := c.client.Status(ctx, urlOf(n, 2379))
			if err != nil {
				return err
			}
			if n == host {
				id, leader = s.Header.MemberId, s.Leader
			}
		}
		if id == leader {
			return nil
		}
		for range servers { // the client asks the members in turn, and only the leader accepts
			_, _ = c.client.MoveLeader(ctx, id)
		}
		return fmt.Errorf("%x leads", leader)
	})
}

// write starts 25 writes a second until the test ends. So a short run has as many fsyncs as a minute of a quiet K3s.
func (c *cluster) write() {
	var writes sync.WaitGroup
	c.t.Cleanup(writes.Wait)
	ctx := c.t.Context()
	writes.Go(func() {
		for tick := time.Tick(40 * time.Millisecond); ctx.Err() == nil; <-tick {
			writes.Go(func() { _, _ = c.client.Put(ctx, "key", "value") }) // only the load matters
		}
	})
}
