package systemd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/host/standby"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/scripted"
)

// containerSettings make windows of 10 seconds.
const containerSettings = "config set --local agent.period 100ms agent.ping_timeout 2s controller.round 1s controller.soak 3s controller.stall_time 40s " +
	"controller.lease.duration 45s controller.lease.renew 3s controller.limits.storage_quota 268435456 controller.separate_machines true"

// containerFleet has the servers c1 and c2 in containers, the native server h1, and the native agent h2.
type containerFleet struct {
	cluster
	c1, c2 project
}

// TestContainerVoter has the first K3s server of a cluster run from an ordinary Compose file, and the second from
// the example. The first gets Suffrage, founds the fleet, steps down and up with its memory limit, and gives its vote
// to a native host. Its fence holds however Docker starts it again. Then it gets the vote back.
func TestContainerVoter(t *testing.T) {
	part.In(part.HostsDocker)
	if ranBeside(t) {
		return
	}
	script(t, func(s *scripted.Script) { s.Measured = []fitness.Signal{fitness.Memory} })
	if os.Getenv(k3s.Variable) != "" {
		t.Skip("SKIPPED: K3s's agent needs containerd; this test has the stand-in")
	}
	f := bootContainers(t)
	f.enter()
	c1 := f.c1

	// From here on Suffrage's container lacks the files that stand in for K3s's cgroup.
	c1.d.put(c1.dir()+"/lab.yaml", "services: {suffrage: {volumes: [./empty:/sys/fs/cgroup:ro]}}")
	c1.d.put(c1.dir()+"/.env", "COMPOSE_FILE=docker-compose.yml:docker-compose.override.yml:lab.yaml")
	server := c1.k3s()["server"]
	c1.sh("docker compose up -d --no-deps --force-recreate install suffrage")
	if now := c1.k3s()["server"]; now != server || now == "" {
		t.Errorf("K3s was process %q, and after an upgrade of Suffrage it is %q", server, now)
	}

	c1.limitMemory(usedMemory + 100)
	f.await("c1 begins to step down", func() error {
		if len(f.operations()) == 0 {
			return errors.New(f.suffrage("plan"))
		}
		return nil
	})
	c1.limitMemory(8 << 10) // or a swap would follow
	down := f.awaitOperation(0)
	if down.Regrade != "c1" || down.To != fitness.EtcdOnly {
		t.Fatalf("c1 lacks memory: %s", down.Title())
	}
	f.backdate(down, 6*time.Hour) // a server stays etcd-only for so long
	up := f.awaitOperation(1)
	if up.Regrade != "c1" || up.To != fitness.Full {
		t.Fatalf("c1 has enough memory: %s", up.Title())
	}
	f.backdate(up, time.Hour) // ends the cooldown

	f.operate("swap", "c1", "h2")
	f.suffrage("mode", "dry-run", "--yes") // c2 restarts with Docker, and keeps its vote
	f.wantRole("the swap", "agent", "c2", "h1", "h2")
	for _, restart := range []struct{ what, script string }{
		{"restart: always", `kill -9 $(docker inspect -f '{{.State.Pid}}' c1-server-1); until [ $(docker inspect -f '{{.RestartCount}}' c1-server-1) = 1 ]; do sleep 0.1; done`},
		{"a restart of Docker", "docker stop c1-server-1; systemctl restart lab-docker"},
		{"compose up", "docker compose down; docker compose up -d"},
	} {
		c1.sh(restart.script)
		f.wantRole(restart.what, "agent", "c2", "h1", "h2")
		if log := c1.sh("docker compose logs server"); strings.Contains(log[strings.LastIndex(log, "K3s runs as an agent")+1:], "unit=k3s.service") {
			t.Errorf("after %s the server started:\n%s", restart.what, log)
		}
	}

	f.suffrage("mode", "active", "--yes")
	f.suffrage("clear-quarantine", "c1") // it has just lost its vote
	f.operate("swap", "h2", "c1")
	f.wantRole("the swap back", "server", "c1", "c2", "h1")
	f.await("explain", func() error { // h2's API server has just gone
		said, err := f.c2.try(inSuffrage + "suffrage explain c1")
		t.Log(said)
		return err
	})
}

// TestContainerHold moves the leader between two servers in Docker and a native one. All three have to hold their writes.
// Nothing of the hold may be left after leave.
func TestContainerHold(t *testing.T) {
	part.In(part.HostsDocker, part.HostsHold)
	if ranBeside(t) {
		return
	}
	f := bootContainers(t)
	f.enter()
	h1 := f.hosts["h1"]
	for _, next := range []string{"h1", "c1", "h1"} { // c2 is etcd-only, and cannot lead
		h1.leadTo(next)
	}
	for _, p := range []project{f.c1, f.c2} {
		if log := p.sh("docker compose logs " + p.service); !strings.Contains(log, "held this host's writes") {
			t.Errorf("%s has not held its writes:\n%s", p.name, log)
		}
	}

	h1.run("suffrage", "leave", "--yes")
	if left := h1.run("sh", "-c", "find /run /etc/systemd -name 'suffrage-hold*'"); left != "" {
		t.Errorf("leave has left: %s", left)
	}
}

// bootContainers starts K3s on all four hosts. Only c1 and h1 have an API server.
func bootContainers(t *testing.T) containerFleet {
	programs := copyK3s(t)
	d := bootDocker(t, "d1", mesh+"13", programs)
	f := containerFleet{cluster: cluster{&fleet{t: t, names: []string{"h1", "h2"}, voters: []string{"h1"}, hosts: map[string]*machine{}}}}
	f.c1 = d.ordinaryCompose("c1", mesh+"21", "--cluster-init")
	first := "https://" + f.c1.address + ":6443"
	for i, name := range f.names {
		m := bootInstalled(t, name, fmt.Sprintf("%s%d", mesh, i+11), programs)
		f.hosts[name] = m
		m.put("/usr/local/bin/k3s", strings.ReplaceAll(k3sStandIn, "DIR", programs))
		m.run("chmod", "0755", "/usr/local/bin/k3s")
		m.put(k3sConfig, "node-ip: "+m.address+"\n")
	}
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	h1.must(h1.installK3s("server", "K3S_TOKEN='secret'\n", "--server", first))
	h2.must(h2.installK3s("agent", "K3S_TOKEN='secret'\nK3S_URL='"+first+"'\n"))
	f.c2 = d.compose("c2", d.address, first, "--disable-apiserver")
	f.await("K3s has three voters", func() error { return f.checkVoters("c1", "c2", "h1") })
	return f
}

// enter runs init on c1 and join on the others, and makes the fleet active.
func (f containerFleet) enter() {
	t := f.t
	f.addSuffrageToFirst()
	t.Log(f.c1.sh(inSuffrage + "suffrage init"))
	// Without a Lease from init, the first move would wait for over a minute.
	if lease, err := f.hosts["h1"].k3sEtcd().Get(t.Context(), "/registry/leases/suffrage/fleet-regrade"); err != nil || lease.Count == 0 {
		t.Errorf("init has not created the Lease: %v", err)
	}
	invite := func() string {
		return regexp.MustCompile(`suffrage join .*`).FindString(f.c1.sh(inSuffrage + "suffrage host invite"))
	}
	t.Log(f.c2.sh(inSuffrage + invite()))
	// The stand-in has no kubelet. K3s's agent would not start with this key before Suffrage filters it.
	const noKubelet = "disable-agent: true\n"
	for _, m := range f.hosts {
		m.run(strings.Fields(invite())...)
		m.put(k3sConfig, m.run("cat", k3sConfig)+noKubelet)
		m.run(strings.Fields("suffrage " + containerSettings)...)
	}
	for p, rancher := range map[project]string{f.c1: "suffrage/rancher", f.c2: "/srv/docker/volumes/c2_k3s-settings/_data"} {
		p.sh("echo '" + noKubelet + "' >>" + rancher + "/k3s/config.yaml")
		p.sh(inSuffrage + "suffrage " + containerSettings)
	}
	f.suffrage("host", "eligible", "c1", "c2", "h1", "h2")
	f.suffrage("mode", "active", "--yes")
	if _, err := f.c2.try(inSuffrage + "suffrage leave"); err == nil || !strings.Contains(err.Error(), "docs/2-install/docker.md") {
		t.Errorf("leave in a container: %v", err)
	}
}

// addSuffrageToFirst replaces c1's container, whose own layer has the Node's password and the owner's settings.
func (f containerFleet) addSuffrageToFirst() {
	c1 := f.c1
	c1.sh("mkdir -p own/k3s; echo 'kubelet-arg: [max-pods=99]' >own/k3s/config.yaml; docker compose cp own/. server:/etc/rancher")
	const kept = "cat docker-compose.yml; for f in node/password k3s/config.yaml; do docker compose cp server:/etc/rancher/$f - 2>/dev/null | tar -xO; done"
	before, container := c1.sh(kept), c1.sh("docker compose ps -q server")
	c1.addSuffrage()
	if c1.sh("docker compose ps -q server") == container {
		f.t.Fatal("Compose has not replaced K3s's container")
	}
	if after := c1.sh(kept); after != before {
		f.t.Fatalf("the owner's files were:\n%s\nand are:\n%s", before, after)
	}
	c1.sh("docker compose pull install suffrage")
}

// checkVoters compares the members of etcd with these hosts, in the order of their names.
func (f containerFleet) checkVoters(want ...string) error {
	out, err := f.hosts["h1"].try("suffrage", "observe", "--k3s", "--for", "1s", "-o", "json")
	var seen struct{ Members []struct{ Name, Role string } }
	if err := errors.Join(err, json.Unmarshal([]byte(out), &seen)); err != nil {
		return err
	}
	var got []string
	for _, m := range seen.Members {
		name, _, _ := strings.Cut(m.Name, "-")
		if m.Role != "voter" {
			name += " as " + m.Role
		}
		got = append(got, name)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		return fmt.Errorf("the members are %q, want %q", got, want)
	}
	return nil
}

// wantRole waits until c1 runs K3s in this role only, and lacks nothing. Its agent has to reach the others.
func (f containerFleet) wantRole(after, role string, voters ...string) {
	f.t.Helper()
	polltest.Every(f.t, time.Second, 2*lasting, "c1 runs K3s's "+role+" after "+after, func() error {
		if runs := f.c1.k3s(); len(runs) != 1 || runs[role] == "" {
			return fmt.Errorf("it runs %v", runs)
		}
		out, err := f.c1.try(inSuffrage + "suffrage standby check -o json")
		var got struct{ Checks []standby.Check }
		if json.Unmarshal([]byte(out), &got) != nil {
			return fmt.Errorf("%v: %s", err, out)
		}
		for _, c := range got.Checks {
			// The disk is this machine's. The time is known only from pings, so it shows that they arrive.
			if c.State != standby.OK && c.Name != "disk" || c.Name == "time" && !strings.Contains(c.Found, "pings") {
				return errors.New(c.String())
			}
		}
		return f.checkVoters(voters...)
	})
}

// TestContainerServerReturns removes a server in Docker while it is off, in dry-run. It comes back as a K3s agent.
func TestContainerServerReturns(t *testing.T) {
	part.In(part.HostsDocker)
	if ranBeside(t) {
		return
	}
	if os.Getenv(k3s.Variable) != "" {
		t.Skip("SKIPPED: K3s's agent needs containerd; this test has the stand-in")
	}
	f := bootContainers(t)
	f.enter()
	f.suffrage("mode", "dry-run", "--yes")
	f.c1.sh("docker compose stop")
	f.removeDead("c1")

	// Without Suffrage's container only the entry point keeps K3s off.
	f.c1.sh("docker compose start server")
	f.await("K3s's server stays off", func() error {
		_, err := f.c1.try("docker compose logs server | grep 'Suffrage has removed its member' || { docker compose restart server; false; }")
		return err
	})
	f.c1.sh("docker compose up -d")
	f.wantRole("its return", "agent", "c2", "h1")
}
