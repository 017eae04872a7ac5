package systemd

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

// TestPlaybookFleet follows deploy/examples/playbook/README.md: it types each command, and applies each diff to the owner's playbook.
// The playbook and Suffrage wait for each other's Lease, and a run after a swap keeps the roles.
func TestPlaybookFleet(t *testing.T) {
	part.In(part.HostsPlaybook)
	if ranAlone(t) {
		return
	}
	if os.Getenv(k3s.Variable) != "" {
		t.Skip("SKIPPED: K3s's agent needs containerd; this test has the stand-in")
	}
	r := bootRunners(t)
	r.makeFleet()
	r.shareLease()
	r.applyNextDiff("site.yml")
	r.applyNextDiff("site.yml")

	run, l2 := r.nextCommand("ansible-playbook"), r.laptops[1]
	r.play(run + " --skip-tags release")
	r.awaitRoles("l1", "l2", "l3")
	r.nextCommand("standby check")
	r.awaitChecks()
	l2.sh(r.nextCommand("host eligible"))
	swap := r.nextCommand("swap l1 h1") + " --yes"
	hint(t, l2.refused(swap), `"playbook",\s+holds\s+the\s+Lease`)
	r.play(run + " --tags release") // it fails if Suffrage has written the Lease

	r.beginSwap(swap)
	hint(t, r.h1.refused("fleet-lease take"), `l\d_\S+ holds the Lease`)
	// This run waits for the swap. Its new value changes both units and their settings, and replaces all containers.
	r.edit("inventory.yml", "max_pods: 110", "max_pods: 99")
	r.play(r.nextCommand("ansible-playbook"))
	if op := r.awaitOperation(0); op.By != "root@l2" {
		t.Errorf("the history says that %s asked for the swap", op.By)
	}
	r.awaitRoles("h1", "l2", "l3")
	r.awaitChecks()
	hint(t, r.laptops[0].sh("cat /srv/docker/volumes/l1_suffrage-data/_data/k3s-agent.yaml"), "max-pods=99")
	if left := slices.Concat(r.commands, r.diffs); len(left) > 0 {
		t.Errorf("%s also shows %q", playbookPage, left)
	}

	r.startWithoutEntryPoint()
	r.awaitRoles("h1", "l2", "l3")
}

// makeFleet follows steps 2 and 3.
func (r *runners) makeFleet() {
	setup, l1 := r.nextCommand("container setup"), r.laptops[0]
	for _, l := range r.laptops {
		r.t.Log(l.sh(setup))
	}
	r.applyNextDiff("inventory.yml")
	r.applyNextDiff("templates/entry.sh")
	r.play(r.nextCommand("ansible-playbook"))

	invitation := regexp.MustCompile(`[\d.]+ ` + inviteCode.String())
	printed := l1.sh(r.nextCommand("init") + " 2>&1")
	r.t.Log(printed)
	join, invitations := r.nextCommand("join"), invitation.FindAllString(printed, -1)
	if len(invitations) != 2 {
		r.t.Fatalf("init has invited %d servers", len(invitations))
	}
	for i, l := range r.laptops[1:] {
		r.t.Log(l.sh(strings.Replace(join, "ADDRESS CODE", invitations[i], 1) + " 2>&1"))
	}
	last := invitation.FindString(l1.sh(r.nextCommand("host invite")))
	hint(r.t, r.h1.enter(strings.Replace(r.nextCommand("join"), "ADDRESS CODE", last, 1)), "ExecCondition=grep")
}

// shareLease follows step 4. The same commands shorten Suffrage's times.
func (r *runners) shareLease() {
	const times = " agent.period 250ms agent.ping_timeout 4s controller.round 2s controller.soak 10s controller.stall_time 60s" +
		" controller.lease.duration 45s controller.lease.renew 3s controller.separate_machines true"
	r.asAdmin(r.nextCommand("create role "))
	r.asAdmin(r.nextCommand("create rolebinding "))
	set := r.nextCommand("config set")
	for _, l := range r.laptops {
		r.t.Log(l.sh(set + times + " 2>&1"))
	}
	r.h1.enter(r.nextCommand("config set") + times)
	r.applyNextDiff("inventory.yml")
}

// beginSwap repeats the command on l2 until the operation has begun. It does not wait for the end.
func (r *runners) beginSwap(command string) {
	l2 := r.laptops[1]
	l2.sh("(until " + command + " || grep -q 'has begun' swap.log; do sleep 5; done) >swap.log 2>&1 &")
	r.await("the swap begins", func() error {
		if log := l2.sh("tail -n 30 swap.log"); !strings.Contains(log, "has begun") {
			return errors.New(log)
		}
		return nil
	})
}

// awaitRoles waits until exactly these hosts vote and run K3s's server, and the other one runs K3s's agent.
func (r *runners) awaitRoles(voters ...string) {
	r.t.Helper()
	r.await(fmt.Sprint("the servers are ", voters), func() error {
		runs := map[string][]string{"h1": nil}
		for role, unit := range map[string]string{"server": "k3s", "agent": "k3s-agent"} {
			if r.h1.show(unit, "ActiveState") == "active" {
				runs["h1"] = append(runs["h1"], role)
			}
		}
		for _, l := range r.laptops {
			runs[l.name] = slices.Collect(maps.Keys(l.k3s()))
		}
		var status struct{ Hosts []struct{ Host, Role string } }
		out, err := r.h1.try("suffrage", "status", "--exit-code", "-o", "json")
		if err := errors.Join(err, json.Unmarshal([]byte(out), &status)); err != nil || len(status.Hosts) != len(runs) {
			return fmt.Errorf("status has %v: %v", status.Hosts, err)
		}
		for _, h := range status.Hosts {
			want, roles := "agent", []string{"standby"}
			if slices.Contains(voters, h.Host) {
				want, roles = "server", []string{"voter", "leader"}
			}
			if !slices.Contains(roles, h.Role) || !slices.Equal(runs[h.Host], []string{want}) {
				return fmt.Errorf("%s is a %s, and runs %v", h.Host, h.Role, runs[h.Host])
			}
		}
		return nil
	})
	r.t.Log(r.suffrage("status"))
}

// awaitChecks waits until standby check finds nothing on h1.
func (r *runners) awaitChecks() {
	r.t.Helper()
	r.await("h1 lacks nothing", func() error {
		for _, c := range r.h1.amiss() {
			if c.Name != "disk" { // it is this machine's
				return errors.New(c.String())
			}
		}
		return nil
	})
}

// startWithoutEntryPoint starts the former first server with only the owner's Compose file, as an old playbook would.
func (r *runners) startWithoutEntryPoint() {
	l1 := r.laptops[0]
	l1.sh("docker compose stop server")
	start := "timeout 120 docker compose -f compose.yaml run --rm -T --entrypoint /bin/k3s server server --cluster-init --node-ip "
	hint(r.t, l1.refused(start+l1.address), "invalid state for wal directory")
	l1.sh("test -f /srv/docker/volumes/l1_server-data/_data/server/db/etcd/member")
	l1.sh("docker compose up -d")
}
