package systemd

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/kubetest"
	"suffrage/mesh-tests/life"
	"suffrage/mesh-tests/scripted"
)

// lifeLab makes the hosts of one life, and installs their software.
type lifeLab struct {
	t        *testing.T
	packages string
	programs string // has K3s and the API server, if the life needs them
	podImage string // empty unless K3s is a real one
}

func newLifeLab(t *testing.T, f life.Fleet) life.Lab {
	dir, err := os.MkdirTemp("", "suffrage-life-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if !t.Failed() && os.Getenv("SUFFRAGE_LIFE_KEEP") == "" {
			_ = os.RemoveAll(dir)
		}
	})
	sampleEvery := 40 * time.Millisecond
	if f.NeedsInstaller() { // K3s takes longer to start than the windows to fill
		sampleEvery = 250 * time.Millisecond
	}
	script(t, func(s *scripted.Script) { s.Every = sampleEvery })
	go continueChildren(t.Context())
	l := &lifeLab{t: t, packages: os.Getenv(packagesVariable)}
	if !f.TakesRealK3s() {
		t.Setenv(k3s.Variable, "")
	}
	if f.NeedsKubernetes() {
		l.programs = copyK3s(t)
		kubectl := filepath.Join(filepath.Dir(os.Getenv(kubetest.Variable)), "kubectl")
		if out, err := exec.Command("cp", kubectl, l.programs).CombinedOutput(); err != nil {
			t.Fatalf("copy kubectl: %v: %s", err, out)
		}
	}
	if os.Getenv(k3s.Variable) != "" {
		l.podImage = makeOrdinaryImages(t)
	}
	installer := ""
	if from := os.Getenv("K3S_INSTALLER"); from != "" && f.NeedsInstaller() {
		installer = filepath.Join(l.programs, "install.sh")
		if out, err := exec.Command("cp", from, installer).CombinedOutput(); err != nil {
			t.Fatalf("copy K3S_INSTALLER: %v: %s", err, out)
		}
	}
	program := os.Getenv("SUFFRAGE_LIFE_PROGRAM")
	return life.Lab{
		Dir: dir, Address: mesh + "1", Boot: l.boot,
		APIServer:   filepath.Join(l.programs, "kube-apiserver"),
		RealK3s:     l.podImage != "",
		Workloads:   readHomeLab(t, "h1", "h1", "h1"), // these pods refuse maintenance, so the other hosts get none
		Writers:     writerPods,
		Installer:   installer,
		Holds:       os.Getenv("SUFFRAGE_LIFE_HOLD") != "",
		Scripted:    program == lab.program,
		MovesClocks: program == os.Getenv("SUFFRAGE_CLOCK_BIN"),
	}
}

//go:embed testdata/writers.yaml
var writerPods string

// continueChildren keeps the children of this process running. A host that shuts down stops all its processes for a
// moment. nsenter then stops too, and the host cannot end until nsenter has reaped its command.
func continueChildren(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
		lists, _ := filepath.Glob("/proc/self/task/*/children")
		for _, list := range lists {
			children, _ := os.ReadFile(list)
			for child := range strings.FieldsSeq(string(children)) {
				if pid, err := strconv.Atoi(child); err == nil {
					_ = syscall.Kill(pid, syscall.SIGCONT)
				}
			}
		}
	}
}

// A host's disk is in memory. So it can be filled, and no host waits for the writes of another.
const lifeDiskSize = "32G"

func (l *lifeLab) boot(number int, withDocker bool) life.Machine {
	t, host, address := l.t, fmt.Sprint("h", number), fmt.Sprint(mesh, 10+number)
	disk := filepath.Join(lab.dir, host)
	err := os.MkdirAll(disk, 0o755)
	if err == nil {
		err = syscall.Mount(labMount, disk, "tmpfs", 0, "size="+lifeDiskSize)
	}
	if err != nil {
		t.Fatalf("make the disk of %s: %v", host, err)
	}
	h := &lifeHost{lab: l, on: true}
	h.address.Store(address)
	if withDocker {
		h.m = bootDocker(t, host, address, l.programs).machine
		h.m.binds = append(h.m.binds, l.packages) // it is reinstalled without Docker
		h.m.run("systemctl", "add-wants", "multi-user.target", "lab-docker.service")
	} else {
		h.m = assemble(t, host, address, l.packages)
		if l.programs != "" {
			h.m.binds = append(h.m.binds, l.programs)
		}
		h.prepareDisk()
		h.m.power()
	}
	h.SetClock(0)
	h.sockets, err = os.Open(fmt.Sprintf("/proc/%d/net/tcp", h.m.leader))
	h.m.must(err)
	h.watch()
	t.Cleanup(func() {
		h.SwitchOff() // the life has saved the journals that matter
		h.sockets.Close()
	})
	return h
}

func (h *lifeHost) prepareDisk() {
	h.m.put("/etc/systemd/system.conf.d/clock.conf", "[Manager]\nDefaultEnvironment="+h.clockSetting()+"\n")
	if h.lab.podImage != "" {
		h.m.prepareNode(h.lab.podImage)
	}
}

func (h *lifeHost) InstallPackage(released bool) {
	version := testedVersion
	if released {
		version = releasedVersion
	}
	h.m.run("dpkg", "-i", filepath.Join(h.lab.packages, version+".deb"))
}

// adminKubectl works on a server of K3s, and on one of the stand-in.
const adminKubectl = `#!/bin/sh
HOME=/root exec DIR/kubectl --kubeconfig /var/lib/rancher/k3s/server/cred/admin.kubeconfig "$@"
`

func (h *lifeHost) InstallK3s(role, server, token string) {
	program := strings.ReplaceAll(k3sStandIn, "DIR", h.lab.programs)
	if h.lab.podImage != "" {
		h.m.run("ln", "-s", h.lab.programs+"/k3s", "/usr/local/bin/k3s")
	} else {
		h.m.put("/usr/local/bin/k3s", program)
		h.m.run("chmod", "0755", "/usr/local/bin/k3s")
	}
	h.installKubectl()
	environment, flags := "", []string{"--cluster-init"}
	if token != "" {
		environment = "K3S_TOKEN='" + token + "'\n"
	}
	if server != "" {
		environment, flags = environment+"K3S_URL='"+server+"'\n", nil
	}
	h.m.must(h.m.installK3s(role, environment, flags...))
}

func (h *lifeHost) installKubectl() {
	h.m.put("/usr/bin/kubectl", strings.ReplaceAll(adminKubectl, "DIR", h.lab.programs))
	h.m.run("chmod", "0755", "/usr/bin/kubectl")
}

// StageK3s also puts back the lab's files in K3s's data directory, which the uninstall script deletes.
func (h *lifeHost) StageK3s() {
	h.m.run("install", h.lab.programs+"/k3s", "/usr/local/bin/k3s") // the agent's sandbox could not follow a link
	h.installKubectl()
	for path, content := range kubeletFiles {
		if strings.HasPrefix(path, "/var/lib/rancher/") {
			h.m.put(path, content)
		}
	}
	h.m.put("/var/lib/rancher/k3s/agent/images/pod.tar", h.lab.podImage)
}

// endPods runs in the host's process namespace. K3s's script finds shims only in K3s's data directory, and the lab has Debian's.
const endPods = `for process in /proc/[0-9]*; do
  case $(readlink $process/exe) in */containerd-shim* | /program*) kill -KILL ${process#/proc/} ;; esac
done; true`

func (h *lifeHost) EndPods() { h.m.run("sh", "-c", endPods) }

// scriptedContainer is a Compose file that lets the agent in Suffrage's container follow the script.
const scriptedContainer = `services:
  suffrage:
    environment: {` + scripted.Variable + `: /samples/` + scripted.FileName + `, GOMAXPROCS: "1"}
    volumes: ["` + source + "/" + scriptDir + `:/samples:ro"]
`

// enterContainer is the command suffrage on a host with Docker. docker exec would pass on no signal without a terminal.
const enterContainer = `#!/bin/sh -e
pid=$(docker -H unix:///run/lab-docker.sock inspect -f '{{.State.Pid}}' HOST-suffrage-1)
exec nsenter -t "$pid" --all --wd --env /usr/bin/suffrage "$@"
`

func (h *lifeHost) ComposeK3s(server string) {
	flags := "--cluster-init"
	if server != "" {
		flags = "--server " + server
	}
	p := dockerHost{h.m, h.lab.programs}.ordinaryCompose(h.Name(), h.Address(), flags)
	p.waitStarted()
	p.sh(containerSetup)
	h.m.put(p.dir()+"/lab.yaml", scriptedContainer)
	h.m.put(p.dir()+"/.env", "COMPOSE_FILE=docker-compose.yml:docker-compose.override.yml:lab.yaml")
	h.m.put("/usr/bin/suffrage", strings.ReplaceAll(enterContainer, "HOST", h.Name()))
	// The links let a life find K3s's files where a host without Docker has them.
	p.sh(`chmod +x /usr/bin/suffrage
		cp -r /etc/rancher/k3s suffrage/rancher/ && rm -r /etc/rancher && ln -sr suffrage/rancher /etc/rancher
		mkdir -p /var/lib/rancher && ln -sr /srv/docker/volumes/*_k3s-server/_data /var/lib/rancher/k3s
		ln -sr /srv/docker/volumes/` + h.Name() + `_suffrage-data/_data /var/lib/suffrage
		docker compose up -d`)
}

func (h *lifeHost) TypeInCompose(script string) error {
	_, err := project{d: dockerHost{machine: h.m}, name: h.Name()}.try(script)
	return err
}
