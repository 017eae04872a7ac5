package systemd

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// kubectl sends a command to the first API server that answers it.
func (c cluster) kubectl(args ...string) (out string, err error) {
	for _, name := range slices.Concat(c.voters, c.names) {
		if out, err = c.hosts["h1"].try(c.kubectlAt(name, args...)...); err == nil {
			break
		}
	}
	return out, err
}

// kubectlAt returns the command line with which h1 asks the API server of a host.
func (c cluster) kubectlAt(name string, args ...string) []string {
	server := "https://" + net.JoinHostPort(c.hosts[name].address, "6443")
	// A K3s that is built from cmd/server is kubectl only under that name.
	return append([]string{"bash", "-c", `exec -a kubectl k3s "$@"`, "-", "--kubeconfig", adminConfig, "--server", server, "--request-timeout=20s"}, args...)
}

// list returns the sorted lines of "kubectl get" for all namespaces.
func (c cluster) list(kinds, columns string) (lines []string) {
	c.t.Helper()
	c.await("kubectl get "+kinds, func() error {
		out, err := c.kubectl("get", kinds, "--all-namespaces", "--no-headers", "-o", "custom-columns="+columns)
		for line := range strings.Lines(out) {
			if err == nil {
				lines = append(lines, strings.Join(strings.Fields(line), " "))
			}
		}
		return err
	})
	slices.Sort(lines)
	return lines
}

// installed lists what a server with other settings would add or remove.
func (c cluster) installed() []string {
	c.t.Helper()
	return c.list("deployments,daemonsets,helmcharts,storageclasses", ":.kind,:.metadata.namespace,:.metadata.name")
}

// containers lists all pods with the IDs of their containers. A restart changes the ID.
func (c cluster) containers() []string {
	c.t.Helper()
	return c.list("pods", ":.metadata.name,:.spec.nodeName,:.metadata.deletionTimestamp,:.status.containerStatuses[*].containerID")
}

// awaitKubelets waits until every kubelet has renewed its Lease. A Node stays Ready for a while
// without a kubelet, so that is no proof.
func (c cluster) awaitKubelets() {
	c.t.Helper()
	since := time.Now()
	c.await("all kubelets renew their Leases", func() error {
		out, err := c.kubectl("get", "leases", "-n", "kube-node-lease", "-o", "jsonpath={range .items[*]}{.metadata.name}={.spec.renewTime} {end}")
		if err != nil {
			return err
		}
		for _, name := range c.names {
			_, rest, _ := strings.Cut(out, name+"=")
			stamp, _, _ := strings.Cut(rest, " ")
			if renewed, _ := time.Parse(time.RFC3339, stamp); renewed.Before(since) {
				return fmt.Errorf("the kubelet of %s last renewed its Lease at %q", name, stamp)
			}
		}
		return nil
	})
}

// wantAPIServers checks that exactly these hosts have a ready API server.
func (c cluster) wantAPIServers(want ...string) {
	c.t.Helper()
	for _, name := range c.names {
		if _, err := c.hosts["h1"].try(c.kubectlAt(name, "get", "--raw=/readyz")...); (err == nil) != slices.Contains(want, name) {
			c.t.Errorf("only %v should have an API server, and %s answers: %v", want, name, err)
		}
	}
}

// wantCordoned checks that exactly these Nodes are cordoned.
func (c cluster) wantCordoned(want ...string) {
	c.t.Helper()
	for _, line := range c.list("nodes", ":.metadata.name,:.spec.unschedulable") {
		if name, cordoned, _ := strings.Cut(line, " "); (cordoned == "true") != slices.Contains(want, name) {
			c.t.Errorf("only %v should be cordoned, and %s has unschedulable: %s", want, name, cordoned)
		}
	}
}

// webPodsOn names the pods of the Deployment web on a host.
func (c cluster) webPodsOn(name string) string {
	c.t.Helper()
	return strings.Join(slices.DeleteFunc(c.list("pods", ":.metadata.name,:.spec.nodeName"), func(line string) bool {
		return !strings.HasPrefix(line, "web-") || !strings.HasSuffix(line, " "+name)
	}), ", ")
}

// watchReady counts the ready pods of a Deployment every few seconds. The function that it returns ends
// that, and gives the lowest count. An evicted pod is gone for at least 10 s.
func (c cluster) watchReady(deployment string) (fewest func() int) {
	done, lowest := make(chan struct{}), 1000
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			if out, err := c.kubectl("get", "deployment", deployment, "-o", "jsonpath={.status.readyReplicas}"); err == nil {
				n, _ := strconv.Atoi(out) // none is an empty text
				if n < min(lowest, webReplicas-1) {
					// A Node whose kubelet is silent for too long loses its pods without any eviction.
					why, _ := c.kubectl("get", "nodes,pods", "-o", "wide")
					c.t.Logf("%s: %d pods of %s are ready:\n%s", time.Now().UTC().Format(clock), n, deployment, why)
				}
				lowest = min(lowest, n)
			}
			select {
			case <-done:
				return
			case <-time.After(3 * time.Second):
			}
		}
	})
	fewest = sync.OnceValue(func() int {
		close(done)
		watching.Wait()
		return lowest
	})
	c.t.Cleanup(func() { fewest() })
	return fewest
}
