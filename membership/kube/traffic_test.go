package kube

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"suffrage/internal/base/poll/polltest"
	"suffrage/lease/kubernetes"
	"suffrage/mesh-tests/kubetest"
)

const (
	controllerUser = "system:serviceaccount:suffrage:suffrage"
	nodesPath      = "/api/v1/nodes"
	// The test plays the life of one watch, without waiting for it.
	roundsPerWatch = int(maxWatchAge / (3 * time.Second))
	watchesPerDay  = float64(24 * time.Hour / maxWatchAge)
)

// TestKubernetesNodeTraffic counts what a leading controller sends and receives for the Nodes of an idle K3s, with TLS and
// compression. Its log has the figures of docs/7-background/performance.md.
func TestKubernetesNodeTraffic(t *testing.T) {
	t.Parallel()
	s := kubetest.New(t, controllerUser)
	s.Apply(t, "../../deploy/kubernetes/namespace.yaml")
	s.Apply(t, "../../deploy/kubernetes/rbac.yaml")

	var hosts []string
	for _, count := range []int{5, 50} {
		for len(hosts) < count {
			hosts = append(hosts, createK3sNode(t, s, len(hosts)+1))
		}
		size := len(s.Get(t, nodesPath+"/h1"))
		if size < 8000 {
			t.Fatalf("a Node has only %d bytes", size)
		}

		watched, listed, other := countWatch(t, s, hosts), countLists(t, s), countOtherCalls(t, s, hosts)
		perDay := func(bytes int64) float64 { return float64(bytes) * watchesPerDay / 1e6 }
		t.Logf("%d Nodes of %d bytes, MB a day: watch %.0f, lists %.0f, the Lease and the annotations %.0f",
			count, size, perDay(watched), perDay(listed), perDay(other))
		if 10*watched > listed {
			t.Errorf("with %d Nodes the watch takes %d bytes, over a tenth of the lists' %d", count, watched, listed)
		}
	}
}

// countWatch changes the Nodes as ten idle minutes do. Each kubelet reports every five minutes, and so does K3s's etcd for
// each of three servers. Suffrage renews its annotations once.
func countWatch(t *testing.T, s *kubetest.Server, hosts []string) int64 {
	nodes, bytes := openCounted(t, s)
	polltest.NoError(t, kubetest.Patience, "the permissions apply", func() error { return nodes.Answers(t.Context(), "h1") })
	cache := &Cache{Nodes: nodes, Log: slog.New(slog.NewTextHandler(t.Output(), nil))}
	defer cache.Reset()

	read := func() Look {
		look, _, err := cache.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return look
	}
	read()
	first := cache.watch
	polltest.Until(t, kubetest.Patience, "the watch is open", func() bool { _, isOpen := first.snapshot(); return isOpen })

	changes := slices.Concat(hosts, hosts, hosts[:3], hosts[:3])
	for i, host := range changes {
		s.Patch(t, nodesPath+"/"+host+"/status?fieldManager=k3s", kubeletConditions(time.Now().Add(time.Duration(i)*time.Second)))
	}
	pin := fmt.Sprint("with ", len(hosts))
	for _, host := range hosts {
		s.Patch(t, nodesPath+"/"+host+"?fieldManager=kubectl-annotate",
			fmt.Sprintf(`{"metadata": {"annotations": {"suffrage.io/pinned": "true", "suffrage.io/pinned-reason": %q}}}`, pin))
	}
	polltest.Until(t, kubetest.Patience, "the last pin shows", func() bool {
		mark := read().Marks[hosts[len(hosts)-1]]
		return mark.Pinned != nil && mark.Pinned.Reason == pin
	})
	for range roundsPerWatch {
		read()
	}

	watched, total := read(), bytes.Load()
	listed, err := nodes.Look(t.Context())
	if diff := cmp.Diff(listed, watched); err != nil || diff != "" {
		t.Errorf("the watch differs from a list (%v):\n%s", err, diff)
	}
	if cache.watch != first {
		t.Error("the watch has ended")
	}
	return total
}

// countLists returns what as many rounds take with new lists. All rounds are alike, so it makes only some.
func countLists(t *testing.T, s *kubetest.Server) int64 {
	nodes, bytes := openCounted(t, s)
	return int64(roundsPerWatch) * countOne(t, bytes, func() error {
		if _, err := nodes.Look(t.Context()); err != nil {
			return err
		}
		_, err := nodes.Removals(t.Context())
		return err
	})
}

// countOtherCalls returns what the controller takes in either case: two reads of the Lease in each round, and the Writer's calls.
func countOtherCalls(t *testing.T, s *kubetest.Server, hosts []string) int64 {
	cfg, leaseBytes := countingConfig(s)
	store, err := kubernetes.New(cfg, "suffrage")
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s.Create(t, "/apis/coordination.k8s.io/v1/namespaces/suffrage/leases", `{"metadata": {"name": "fleet-regrade"}}`)
	round := countOne(t, leaseBytes, func() error {
		if _, err := store.Get(t.Context()); err != nil {
			return err
		}
		_, err := store.Uses(t.Context())
		return err
	})

	nodes, bytes := openCounted(t, s)
	resync := countOne(t, bytes, func() error {
		_, err := nodes.listMetadata(t.Context())
		return err
	})
	write := countOne(t, bytes, func() error {
		return nodes.writeAnnotations(t.Context(), "h1", nodeAnnotations{text: map[string]string{Verdict: "fit"}, at: time.Now()})
	})
	return int64(roundsPerWatch)*round + int64(maxWatchAge/resyncInterval)*resync + int64(len(hosts))*write
}

// countOne returns the bytes of a call on an open connection.
func countOne(t *testing.T, bytes *atomic.Int64, call func() error) (last int64) {
	t.Helper()
	for range 3 {
		before := bytes.Load()
		if err := call(); err != nil {
			t.Fatal(err)
		}
		last = bytes.Load() - before
	}
	return last
}

func openCounted(t *testing.T, s *kubetest.Server) (*Nodes, *atomic.Int64) {
	cfg, bytes := countingConfig(s)
	nodes, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Close)
	return nodes, bytes
}

// countingConfig counts all bytes of its TCP connections. A long header stands in for a service account's token.
func countingConfig(s *kubetest.Server) (*rest.Config, *atomic.Int64) {
	cfg, bytes := s.Config(controllerUser), new(atomic.Int64)
	cfg.UserAgent = strings.Repeat("x", 1000)
	cfg.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return countedConn{conn, bytes}, nil
	}
	return cfg, bytes
}

type countedConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func (c countedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.bytes.Add(int64(n))
	return n, err
}

// createK3sNode makes a Node with what K3s, flannel and a kubelet write, and returns its name. Half of its 20 images are on all Nodes.
func createK3sNode(t *testing.T, s *kubetest.Server, number int) string {
	name, address := fmt.Sprint("h", number), fmt.Sprint("100.64.0.", number)
	digest := func(of ...any) string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, of...))) }

	var images []string
	for i := range 20 {
		image := fmt.Sprintf("registry.example/team/service-%d", i+i/10*number*10)
		images = append(images, fmt.Sprintf(`{"names": ["%s@sha256:%s", "%[1]s:v1.2.3"], "sizeBytes": 48123456}`, image, digest(image)))
	}

	s.Create(t, nodesPath+"?fieldManager=k3s", fmt.Sprintf(`{"metadata": {"name": %[1]q, "finalizers": ["wrangler.cattle.io/node"],
		"labels": {"beta.kubernetes.io/arch": "amd64", "beta.kubernetes.io/os": "linux", "beta.kubernetes.io/instance-type": "k3s",
			"kubernetes.io/arch": "amd64", "kubernetes.io/os": "linux", "kubernetes.io/hostname": %[1]q,
			"node.kubernetes.io/instance-type": "k3s"},
		"annotations": {"alpha.kubernetes.io/provided-node-ip": %[2]q, "flannel.alpha.coreos.com/public-ip": %[2]q,
			"flannel.alpha.coreos.com/backend-data": "{\"VNI\":1,\"VtepMAC\":\"%.12[3]s\"}",
			"flannel.alpha.coreos.com/backend-type": "vxlan", "flannel.alpha.coreos.com/kube-subnet-manager": "true",
			"k3s.io/hostname": %[1]q, "k3s.io/internal-ip": %[2]q, "k3s.io/node-config-hash": %[3]q, "k3s.io/node-env": "{}",
			"k3s.io/node-args": "[\"agent\",\"--server\",\"https://100.64.0.1:6443\",\"--node-ip\",\"%[2]s\"]",
			"node.alpha.kubernetes.io/ttl": "0", "volumes.kubernetes.io/controller-managed-attach-detach": "true"}},
		"spec": {"podCIDR": "10.42.%[4]d.0/24", "providerID": "k3s://%[1]s"}}`, name, address, digest(name), number))

	const resources = `{"cpu": "4", "ephemeral-storage": "61255492Ki", "hugepages-2Mi": "0", "memory": "3884376Ki", "pods": "110"}`
	s.Patch(t, nodesPath+"/"+name+"/status?fieldManager=k3s", fmt.Sprintf(`{"status": {"capacity": %[1]s, "allocatable": %[1]s,
		"addresses": [{"type": "InternalIP", "address": %[2]q}, {"type": "Hostname", "address": %[3]q}], "images": [%[4]s],
		"nodeInfo": {"machineID": "%.32[5]s", "systemUUID": "%.36[6]s", "bootID": "%.36[7]s", "kernelVersion": "6.12.48-amd64",
			"osImage": "Debian GNU/Linux 13", "containerRuntimeVersion": "containerd://2.2.0-k3s1", "kubeletVersion": "v1.36.3+k3s1",
			"operatingSystem": "linux", "architecture": "amd64"}}}`,
		resources, address, name, strings.Join(images, ","), digest(name, 1), digest(name, 2), digest(name, 3)))
	s.Patch(t, nodesPath+"/"+name+"/status?fieldManager=k3s", kubeletConditions(time.Now()))
	return name
}

// kubeletConditions returns a patch with the conditions of a healthy Node.
func kubeletConditions(heartbeat time.Time) string {
	var all []string
	for _, c := range [][4]string{
		{"MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"},
		{"DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"},
		{"PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"},
		{"Ready", "True", "KubeletReady", "kubelet is posting ready status"},
	} {
		all = append(all, fmt.Sprintf(`{"type": %q, "status": %q, "reason": %q, "message": %q, "lastHeartbeatTime": %q,
			"lastTransitionTime": "2026-01-01T00:00:00Z"}`, c[0], c[1], c[2], c[3], heartbeat.UTC().Format(time.RFC3339)))
	}
	return `{"status": {"conditions": [` + strings.Join(all, ",") + `]}}`
}
