package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/scripted"
)

// dockerUnit is a daemon with its own socket, data root and cgroup parent, which changes no network.
const dockerUnit = `[Service]
Type=notify
Delegate=yes
KillMode=process
ExecStart=/usr/sbin/dockerd --host unix:///run/lab-docker.sock --data-root /srv/docker --exec-opt native.cgroupdriver=cgroupfs \
  --cgroup-parent /lab-docker --iptables=false --bridge=none --ip-forward=false --ip-masq=false
`

// dockerHost is a booted host with Docker. Its containers see nothing of its systemd.
type dockerHost struct {
	*machine
	programs string // has K3s
}

// bootDocker boots the host, and loads Suffrage's image and a stand-in for K3s's.
func bootDocker(t *testing.T, host, address, programs string) dockerHost {
	t.Helper()
	root := os.Getenv("SUFFRAGE_DOCKER_ROOT")
	if root == "" {
		t.Skip("SKIPPED: SUFFRAGE_DOCKER_ROOT is not set: run make systemd")
	}
	d := dockerHost{assembleFrom(t, root, host, address, programs), programs}
	d.kubelet = true
	// Docker's overlays cannot be on the host's own overlay.
	d.outside("mount", "-t", "tmpfs", "-o", "mode=0755", labMount, filepath.Join(d.dir, "root/srv"))
	// A container with its own address hangs on eth0, and can reach only its siblings there.
	for _, command := range []string{"addr flush dev eth0", "link add own link eth0 type macvlan mode bridge", "addr add " + address + "/24 dev own",
		"link set own up", "route add default via " + mesh + "254"} {
		d.outside(append([]string{"ip", "-n", name(host)}, strings.Fields(command)...)...)
	}
	d.put("/etc/systemd/system/lab-docker.service", dockerUnit)
	d.power()
	d.run("systemctl", "start", "lab-docker")

	build := exec.Command("go", "run", "../../deploy/image", "-program", lab.program, "-out", filepath.Join(d.dir, "root/root/suffrage_dev_amd64.oci.tar"))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	d.sh("/root", "docker load -i suffrage_*_amd64.oci.tar")
	if lab.script != nil {
		d.addScriptToImage()
	}
	d.put("/root/k3s/bin/k3s", strings.NewReplacer("DIR", programs, "systemd-notify --ready; ", "").Replace(k3sStandIn))
	d.sh("/root/k3s", `chmod +x bin/k3s; mkdir -m 1777 tmp; for p in /bin/sh /bin/mkdir /bin/tee; do cp --parents -L $p $(ldd $p | grep -o '/[^ ]*') .; done
		tar -c . | docker import -c 'ENTRYPOINT ["/bin/k3s"]' - rancher/k3s:test`)
	d.sh("/", "docker network create -d macvlan -o parent=eth0 --subnet "+mesh+"0/24 --gateway "+mesh+"254 mesh")
	return d
}

// addScriptToImage gives the agents in containers the script as it is now. So the Compose files stay as the manual has them.
func (d dockerHost) addScriptToImage() {
	d.t.Helper()
	d.sh(filepath.Join(source, scriptDir), `id=$(docker create localhost/suffrage); docker cp `+scripted.FileName+` $id:/
		docker commit -c 'ENV `+scripted.Variable+`=/`+scripted.FileName+` GOMAXPROCS=1' $id localhost/suffrage; docker rm $id`)
}

func shellArgs(dir, script string) []string {
	return []string{"env", "DOCKER_HOST=unix:///run/lab-docker.sock", "HOME=/root", "sh", "-ec", "cd " + dir + "; " + script}
}

func (d dockerHost) sh(dir, script string) string {
	d.t.Helper()
	return d.run(shellArgs(dir, script)...)
}

// project is a Compose project with one K3s server.
type project struct {
	d             dockerHost
	name, address string
	service       string // runs K3s
}

// labOverride fits the example to the lab. The lab has no memory controller, so K3s's container gets files in
// the place of its cgroup. Suffrage's container does not see them.
const labOverride = `services:
  suffrage:
    volumes: [./empty:/sys/fs/cgroup:ro]
  k3s:
    privileged: !reset false
    cap_add: [NET_ADMIN]
    volumes: [./cgroup:/sys/fs/cgroup:ro, "PROGRAMS:PROGRAMS:ro"]
`

// ownNetwork gives K3s's container a network namespace of its own, as with Tailscale in it.
const ownNetwork = `services:
  suffrage:
    network_mode: none
    cap_add: [SYS_ADMIN]
  k3s:
    network_mode: !reset null
    networks: {mesh: {ipv4_address: "${NODE_IP}"}}
networks:
  mesh: {external: true}
`

// compose starts the example. With another address than the host's, it gets its own network namespace.
func (d dockerHost) compose(name, address, server, flags string) project {
	d.t.Helper()
	p := d.newProject(name, address, "k3s")
	files := "compose.yaml:lab.yaml"
	d.put(p.dir()+"/lab.yaml", strings.ReplaceAll(labOverride, "PROGRAMS", d.programs))
	if address != d.address {
		files += ":network.yaml"
		d.put(p.dir()+"/network.yaml", ownNetwork)
	}
	d.put(p.dir()+"/.env", fmt.Sprintf("COMPOSE_FILE=%s\nK3S_VERSION=test\nK3S_TOKEN=secret\nNODE_NAME=%s\nNODE_IP=%s\nK3S_URL=%s\nK3S_FLAGS=%s\n", files, name, address, server, flags))
	p.sh("cp " + source + "/deploy/examples/docker/compose.yaml .; docker compose up -d")
	return p
}

// ordinaryFile is an owner's Compose file, which knows nothing of Suffrage. It has no volume for /etc/rancher. The last
// two volumes are the lab's, as in labOverride.
const ordinaryFile = `services:
  server:
    image: "rancher/k3s:${K3S_VERSION:-test}"
    command: server FLAGS
    restart: always
    cap_add: [NET_ADMIN]
    tmpfs: [/run, /var/run]
    environment:
    - K3S_TOKEN=secret
    NETWORK
    volumes:
    - k3s-server:/var/lib/rancher/k3s
    - ./cgroup:/sys/fs/cgroup:ro
    - PROGRAMS:PROGRAMS:ro
volumes:
  k3s-server: {}
`

// ordinaryCompose starts a K3s server without Suffrage. With the host's address it uses the host's network. Only its
// first container has the name as its hostname, as it would have a container's ID.
func (d dockerHost) ordinaryCompose(name, address, flags string) project {
	d.t.Helper()
	p := d.newProject(name, address, "server")
	file, network := ordinaryFile, "network_mode: host"
	if address != d.address {
		file += "networks:\n  mesh: {external: true}\n"
		network = "networks: {mesh: {ipv4_address: " + address + "}}"
	}
	fill := strings.NewReplacer("NETWORK", network, "PROGRAMS", d.programs, "FLAGS", "--node-ip "+address+" "+flags)
	d.put(p.dir()+"/docker-compose.yml", fill.Replace(file))
	p.sh("echo 'services: {server: {hostname: " + name + "}}' | docker compose -f docker-compose.yml -f - up -d")
	return p
}

// addSuffrage types the two commands of docs/2-install/docker.md. They replace K3s's container, and do not wait for K3s.
// It returns what the first one printed.
func (p project) addSuffrage() (printed string) {
	p.d.t.Helper()
	printed = p.sh(strings.Replace(containerSetup, "server", p.service, 1) + " 2>&1")
	p.sh("docker compose up -d")
	return printed
}

const (
	dockerPage     = "docs/2-install/docker.md"
	containerSetup = `docker compose cp server:/etc - | docker run --rm -i -v "$PWD:/compose" localhost/suffrage container setup`
)

// typeAsShown types a command of the Docker page, and compares its output with the page.
func (p project) typeAsShown(command string) (printed string) {
	p.d.t.Helper()
	printed = p.sh("exec 2>&1; " + strings.Replace(command, "mode active", "mode active --yes", 1))
	// Docker keeps no order between stdout and stderr. A page changes between them at most three times.
	pages.Compare(p.d.t, dockerPage, command, strings.Repeat(printed, 4))
	return printed
}

// newProject makes the project's folder, with the files that stand in for its cgroup.
func (d dockerHost) newProject(name, address, service string) project {
	d.t.Helper()
	p := project{d, name, address, service}
	d.put(p.dir()+"/cgroup/memory.current", fmt.Sprint(usedMemory<<20))
	d.put(p.dir()+"/cgroup/memory.stat", "")
	p.limitMemory(8 << 10)
	d.t.Cleanup(func() {
		if d.t.Failed() {
			logs, _ := p.try("docker compose ps -a; docker compose logs --tail 25 suffrage; docker compose logs " + service + " | grep -v '{\"level\\|| [IWE][0-9]' | tail -40")
			d.t.Logf("the containers of %s:\n%s", name, logs)
		}
	})
	return p
}

func (p project) dir() string { return "/root/" + p.name }

func (p project) try(script string) (string, error) { return p.d.try(shellArgs(p.dir(), script)...) }

func (p project) sh(script string) string {
	p.d.t.Helper()
	return p.d.sh(p.dir(), script)
}

// inSuffrage begins a command in Suffrage's container.
const inSuffrage = "docker compose exec suffrage "

// usedMemory is what K3s's container seems to use, in MiB.
const usedMemory = 1900

// limitMemory sets the limit of K3s's container, in MiB.
func (p project) limitMemory(mib int) {
	p.d.t.Helper()
	p.d.put(p.dir()+"/cgroup/next", fmt.Sprint(mib<<20))
	p.sh("mv cgroup/next cgroup/memory.max")
}

// k3s returns the process IDs of K3s in its container, by role.
func (p project) k3s() map[string]string {
	out, _ := p.try("docker compose exec -T " + p.service + ` /bin/sh -c 'for p in /proc/[0-9]*; do read -r c <$p/cmdline; echo "${p#/proc/} $c"; done'`)
	roles := map[string]string{}
	for line := range strings.Lines(out) {
		pid, command, _ := strings.Cut(line, " ")
		for _, role := range []string{"server", "agent"} {
			// The shell drops the zeros between the words.
			if rest, is := strings.CutPrefix(command, p.d.programs+"/k3s"); is && strings.HasPrefix(rest, role) {
				roles[role] = pid
			}
		}
	}
	return roles
}
