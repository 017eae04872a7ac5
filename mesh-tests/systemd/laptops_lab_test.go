package systemd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership/etcd"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/kubetest"
)

// laptopFleet is the fleet that Suffrage is for. K3s's servers run in Docker on the laptops l1, l2 and l3.
// Its agents run natively on the wired hosts h1, h2 and h3, which have 4 GB.
type laptopFleet struct {
	cluster  // of the wired hosts
	laptops  []project
	programs string // has K3s, or its stand-in
	podImage string // empty with the stand-in, which runs no pods
}

func (f *laptopFleet) runsPods() bool { return f.podImage != "" }

// laptopCompose is an owner's Compose file, which knows nothing of Suffrage.
const laptopCompose = `services:
  server:
    image: rancher/k3s:test
    hostname: NAME
    command: server --node-ip ADDRESS JOIN --write-kubeconfig /output/kubeconfig.yaml
    environment:
      - K3S_TOKEN=secret
    network_mode: host
    privileged: true
    restart: always
    tmpfs: [/run, /var/run]
    volumes:
      - k3s-server:/var/lib/rancher/k3s
      - ./config.yaml:/etc/rancher/k3s/config.yaml
      - .:/output
      - PROGRAMS:PROGRAMS:ro
volumes:
  k3s-server:
`

const (
	// onlyCoreDNS leaves out the packaged components whose images the lab cannot build.
	onlyCoreDNS = "disable: [servicelb, traefik, local-storage, metrics-server]\n"
	// standInHasNoKubelet keeps Suffrage from waiting for one.
	standInHasNoKubelet = "disable-agent: true\n"
)

// k3sInContainer is /bin/k3s in the image of a real K3s. The kernel's values are covered before K3s starts,
// because a privileged container could change those of this machine.
const k3sInContainer = `#!/bin/sh -e
[ -e /run/covered ] || { /etc/rc.local; : >/run/covered; }
exec PROGRAMS/k3s "$@"
`

func bootLaptopFleet(t *testing.T) *laptopFleet {
	f := &laptopFleet{programs: copyK3s(t), cluster: cluster{&fleet{t: t, names: []string{"h1", "h2", "h3"}, hosts: map[string]*machine{}}}}
	if os.Getenv(k3s.Variable) != "" {
		if _, err := os.Stat(filepath.Join(lab.root, "usr/bin/containerd")); err != nil {
			t.Skip("SKIPPED: these hosts have no containerd: run make k3s-test")
		}
		f.podImage = makeOrdinaryImages(t)
	}
	for i, name := range []string{"l1", "l2", "l3"} {
		f.bootLaptop(name, fmt.Sprintf("%s%d", mesh, i+21))
	}
	for i, name := range f.names {
		f.bootWired(name, fmt.Sprintf("%s%d", mesh, i+11), f.laptops[0].address)
	}
	if f.runsPods() {
		f.startPods()
	}
	return f
}

// bootLaptop starts a K3s server from the owner's Compose file, and waits until it serves.
func (f *laptopFleet) bootLaptop(name, address string) {
	f.t.Helper()
	p := bootDocker(f.t, name, address, f.programs).newProject(name, address, "server")
	settings := standInHasNoKubelet
	if f.runsPods() {
		f.importK3s(p.d)
		settings = onlyCoreDNS
	}
	p.d.put(p.dir()+"/config.yaml", settings)
	join := "--cluster-init"
	if len(f.laptops) > 0 {
		join = "--server https://" + f.laptops[0].address + ":6443"
	}
	f.laptops = append(f.laptops, p)
	p.d.put(p.dir()+"/compose.yaml", strings.NewReplacer("NAME", name, "ADDRESS", address, "JOIN", join, "PROGRAMS", f.programs).Replace(laptopCompose))
	p.sh("docker compose up -d")
	f.await(name+" serves", func() error {
		if len(f.laptops) == 1 {
			written, err := os.ReadFile(p.d.inside(p.dir() + "/kubeconfig.yaml"))
			if err != nil {
				return err
			}
			p.d.must(os.WriteFile(f.kubeconfig(), written, 0o600))
		}
		_, err := f.kubectlAt(address, "", "get", "node", name)
		return err
	})
}

// importK3s replaces the stand-in's image by one with a real K3s, and with what its pods need.
func (f *laptopFleet) importK3s(d dockerHost) {
	f.t.Helper()
	const dir = "/srv/image"
	d.outside("cp", "-a", lab.root, filepath.Join(d.dir, "root", dir))
	for path, content := range kubeletFiles {
		d.put(dir+path, content)
	}
	d.put(dir+"/var/lib/rancher/k3s/agent/images/pod.tar", f.podImage)
	d.put(dir+"/usr/bin/k3s", strings.ReplaceAll(k3sInContainer, "PROGRAMS", f.programs))
	d.sh(dir, `chmod +x usr/bin/k3s etc/rc.local usr/local/sbin/flannel
		tar -c . | docker import -c 'ENTRYPOINT ["/bin/k3s"]' -c 'ENV PATH=/usr/local/sbin:/usr/sbin:/usr/bin' - rancher/k3s:test
		rm -r `+dir)
}

// bootWired starts a K3s agent, and installs Suffrage's program there.
func (f *laptopFleet) bootWired(name, address, server string) *machine {
	f.t.Helper()
	m := bootNode(f.t, name, address, f.podImage, f.programs)
	f.hosts[name] = m
	if f.runsPods() {
		m.run("install", f.programs+"/k3s", "/usr/local/bin/k3s")
		m.run("ln", "-s", "k3s", "/usr/local/bin/kubectl")
	} else {
		m.put("/usr/local/bin/k3s", strings.ReplaceAll(k3sStandIn, "DIR", f.programs))
		m.run("chmod", "0755", "/usr/local/bin/k3s")
	}
	m.put(k3sConfig, "node-ip: "+address+"\n")
	m.must(m.installK3s("agent", "K3S_TOKEN='secret'\nK3S_URL='https://"+server+":6443'\n"))
	f.await(name+" has a Node", func() error {
		_, err := f.kubectlAt(server, "", "get", "node", name)
		return err
	})
	m.installByHand()
	m.reportSmallMemory()
	return m
}

// reportSmallMemory has the agent see a host with 4 GB. Beside a K3s server less than the limit of 2 GiB is left.
func (m *machine) reportSmallMemory() {
	const total, asAgent, asServer = 3800, 3000, 1700 // MiB
	m.must(m.writeMeminfo(total, asAgent))
	m.put("/etc/systemd/system/"+agentUnit+".d/memory.conf", meminfoDropIn)
	var following sync.WaitGroup
	m.t.Cleanup(following.Wait)
	following.Go(func() {
		for ; m.t.Context().Err() == nil; time.Sleep(time.Second) {
			available := asAgent
			if _, err := os.Stat(filepath.Join(m.dir, "root/var/lib/rancher/k3s/server/db/etcd/name")); err == nil {
				available = asServer
			}
			if err := m.writeMeminfo(total, available); err != nil {
				m.t.Error(err)
			}
		}
	})
}

// startPods runs the workloads on all six hosts, the pod that is pinned to l1, and those of a home lab on the laptops.
func (f *laptopFleet) startPods() {
	f.t.Helper()
	workloads, err1 := os.ReadFile("testdata/workloads.yaml")
	pinned, err2 := os.ReadFile("testdata/pinned.yaml")
	if err := errors.Join(err1, err2); err != nil {
		f.t.Fatal(err)
	}
	f.await("all Nodes are ready", func() error { // or a pod would not get the host that it prefers
		_, err := f.kubectl("wait", "--for=condition=Ready", "nodes", "--all", "--timeout=10s")
		return err
	})
	for _, manifests := range []string{readHomeLab(f.t, "l1", "l2", "l3"), string(pinned), strings.ReplaceAll(string(workloads), virtualIP, `""`)} {
		f.await("the workloads are applied", func() error {
			_, err := f.kubectlAt(f.laptops[0].address, manifests, "apply", "-f", "-")
			return err
		})
	}
	f.awaitPods()
}

func (f *laptopFleet) awaitPods() {
	f.t.Helper()
	f.await("all pods are ready", func() error {
		ready, err := f.kubectl("get", "pods", "--all-namespaces", "-o", `jsonpath={.items[*].status.conditions[?(@.type=="Ready")].status}`)
		const single, daemonSets = 6, 2 // CoreDNS, the pinned pod and four of the home lab
		if want := webReplicas + single + daemonSets*len(f.addresses()); err == nil && strings.Count(ready, "True") != want {
			all, _ := f.kubectl("get", "pods", "--all-namespaces", "-o", "wide")
			err = fmt.Errorf("want %d ready pods:\n%s", want, all)
		}
		return err
	})
}

// addresses are those of the wired hosts, and then those of the laptops.
func (f *laptopFleet) addresses() (all []string) {
	for _, name := range f.names {
		all = append(all, f.hosts[name].address)
	}
	for _, p := range f.laptops {
		all = append(all, p.address)
	}
	return all
}

func (f *laptopFleet) kubeconfig() string { return filepath.Join(lab.dir, "laptops.kubeconfig") }

// kubectl sends a command to the first API server that answers it.
func (f *laptopFleet) kubectl(args ...string) (out string, err error) {
	for _, address := range f.addresses() {
		if out, err = f.kubectlAt(address, "", args...); err == nil {
			break
		}
	}
	return out, err
}

// kubectlAt runs kubectl on this machine, which is the owner's workstation.
func (f *laptopFleet) kubectlAt(address, input string, args ...string) (string, error) {
	program := filepath.Join(filepath.Dir(os.Getenv(kubetest.Variable)), "kubectl")
	flags := []string{"--kubeconfig", f.kubeconfig(), "--cache-dir", filepath.Join(lab.dir, "kubectl"),
		"--server", "https://" + address + ":6443", "--request-timeout=20s"}
	cmd, errs := exec.CommandContext(f.t.Context(), program, append(flags, args...)...), &strings.Builder{}
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("kubectl %s at %s: %w: %s", strings.Join(args, " "), address, err, errs)
	}
	return string(out), nil
}

// podState is what changes when a pod is evicted or restarts.
type podState struct {
	Node, Container string
	Deleted         bool
}

// pods returns all pods by name.
func (f *laptopFleet) pods() map[string]podState {
	f.t.Helper()
	var list struct {
		Items []struct {
			Metadata struct{ Name, DeletionTimestamp string }
			Spec     struct{ NodeName string }
			Status   struct {
				ContainerStatuses []struct{ ContainerID string }
			}
		}
	}
	f.await("the pods are listed", func() error {
		out, err := f.kubectl("get", "pods", "--all-namespaces", "-o", "json")
		return errors.Join(err, json.Unmarshal([]byte(out), &list))
	})
	pods := map[string]podState{}
	for _, pod := range list.Items {
		state := podState{Node: pod.Spec.NodeName, Deleted: pod.Metadata.DeletionTimestamp != ""}
		for _, c := range pod.Status.ContainerStatuses {
			state.Container += c.ContainerID
		}
		pods[pod.Metadata.Name] = state
	}
	return pods
}

// etcdClient connects to all hosts that may vote, with the certificate of l1.
func (f *laptopFleet) etcdClient() *clientv3.Client {
	f.t.Helper()
	l1, dir := f.laptops[0], f.t.TempDir()
	l1.d.outside("cp", "-r", l1.d.inside("/srv/docker/volumes/l1_k3s-server/_data/server/tls/etcd")+"/.", dir)
	cfg := etcd.DefaultConfig()
	cfg.CA, cfg.Cert, cfg.Key = dir+"/server-ca.crt", dir+"/client.crt", dir+"/client.key"
	for _, address := range f.addresses() {
		cfg.Endpoints = append(cfg.Endpoints, "https://"+address+":2379")
	}
	client, err := cfg.Client()
	l1.d.must(err)
	f.t.Cleanup(func() { client.Close() })
	return client
}
