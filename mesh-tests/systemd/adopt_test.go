package systemd

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"suffrage/internal/base/poll/polltest"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
	"suffrage/snapshots"
)

// moveTimeout ends a command that waits for a host on which it has failed.
const moveTimeout = "400"

// move runs a command of "suffrage cluster" on all hosts at once.
func (f *fleet) move(args ...string) {
	f.t.Helper()
	f.each(f.names, func(m *machine) error {
		out, err := m.try(slices.Concat([]string{"bash", "-c", `set -o pipefail; "$@" 2>&1 | while IFS= read -r l; do echo "$(date +%T.%1N) $l"; done`,
			"-", "timeout", moveTimeout, "suffrage", "cluster"}, args)...)
		if err != nil || m.name == "h1" {
			f.t.Logf("%s:\n%s", m.name, out)
		}
		if err != nil {
			journal, _ := m.try("journalctl", "-n", "40", "--no-pager", "-u", "suffrage*", "_PID=1", "+", "_COMM=suffrage")
			f.t.Logf("Suffrage on %s:\n%s", m.name, journal)
		}
		return err
	})
}

// interruptMove kills the command on one host when it begins a step, and undoes the move there. between
// runs in between.
func (f *fleet) interruptMove(victim, step string, between func(), args ...string) {
	f.t.Helper()
	command := append([]string{"timeout", moveTimeout, "suffrage", "cluster"}, args...)
	var others sync.WaitGroup
	for _, m := range f.hosts {
		if m.name != victim {
			others.Go(func() {
				if _, err := m.try(command...); err == nil || !strings.Contains(err.Error(), "was undone") {
					f.t.Errorf("%s did not undo the move: %v", m.name, err)
				}
			})
		}
	}
	defer others.Wait()
	m := f.hosts[victim]
	const kill = `step=$1; shift; "$@" >/tmp/move 2>&1 & until grep -q "$step" /tmp/move || ! kill -0 $!; do sleep 0.01; done; kill -9 $!; wait; cat /tmp/move`
	if out, err := m.try(slices.Concat([]string{"sh", "-c", kill, "-", step}, command[2:])...); err != nil || !strings.Contains(out, step) {
		f.t.Fatalf("%s did not come to %q: %v\n%s", victim, step, err, out)
	}
	between()
	m.run(append(command, "--undo")...)
}

// moveWithKills runs a move on the only host. It kills the command once inside each step, and runs it again.
func (m *machine) moveWithKills(args ...string) {
	m.t.Helper()
	const script = `: >/tmp/killed
		while :; do
			timeout ` + moveTimeout + ` sh -c 'echo $$ >/tmp/pid; exec suffrage cluster "$@"' - "$@" >/tmp/move 2>&1 &
			while kill -0 $! 2>/dev/null; do
				sleep 0.02
				if grep -E '^([0-9]+/|Starting|Waiting for the API|Accepting|Saving)' /tmp/move | tail -1 | grep -vxFf /tmp/killed >>/tmp/new; then
					sleep 0.1; kill -9 $(cat /tmp/pid); tail -1 /tmp/new >>/tmp/killed; break
				fi
			done
			wait $!; status=$?
			[ $status = 137 ] || { cat /tmp/killed /tmp/move; exit $status; }
		done`
	out, err := m.try(append([]string{"sh", "-c", script, "-"}, args...)...)
	if m.t.Log(out); err != nil || !strings.Contains(out, "Changing settings") {
		m.t.Fatalf("%s with kills: %v", args[0], err)
	}
}

// refusesMove waits until a move is refused for a reason. It may first be refused for another, or find
// the plan unconfirmed, because a shared setting needs some seconds to reach the host.
func (m *machine) refusesMove(direction, why string) {
	m.t.Helper()
	polltest.Every(m.t, time.Second, lasting, direction+" is refused: "+why, func() error {
		_, err := m.try("suffrage", "cluster", direction, "--confirm", "nothing")
		if err != nil && strings.Contains(strings.Join(strings.Fields(err.Error()), " "), why) {
			m.t.Log(err)
			return nil
		}
		return fmt.Errorf("it said: %w", err)
	})
}

// refusesBrokenK3s changes the files of a running K3s so that it would not start again, and repairs them.
func (m *machine) refusesBrokenK3s(direction string) {
	m.t.Helper()
	const dropIn, passwd = k3sConfig + ".d/zz-token.yaml", "/var/lib/rancher/k3s/server/cred/passwd"
	m.put("/root/token", "before-the-rotation\n")
	m.put(dropIn, "token-file: /root/token\n")
	m.refusesMove(direction, "its token from /root/token does not match")
	m.run("sh", "-c", "rm "+dropIn+" && cp -p "+passwd+" /root/passwd && echo x,y,y, >>"+passwd)
	m.refusesMove(direction, "newer than the datastore's "+passwd+" →")
	m.run("cp", "-p", "/root/passwd", passwd)
}

// TestAdoptSQLite moves a K3s server from SQLite to Suffrage's etcd, on to its embedded etcd, and back to
// Suffrage's. It undoes the first two moves once, the first after a reboot. It kills each move in every step.
// At last another host restores it.
func TestAdoptSQLite(t *testing.T) {
	part.In(part.RealK3sSQLite)
	program := os.Getenv(k3s.Variable)
	if program == "" {
		t.Skip("SKIPPED: " + k3s.Variable + " names no K3s, and the stand-in runs no pods")
	}
	all := unset(t, "h1", "h2")
	m := all.hosts["h1"]
	f := &fleet{t: t, names: []string{"h1"}, hosts: map[string]*machine{"h1": m}}
	installK3s := func(environment string) {
		m.outside("install", program, m.inside("/usr/local/bin/k3s"))
		m.put(k3sConfig, "node-ip: "+m.address+"\nsecrets-encryption: true\n"+k3s.Bare)
		m.must(m.installK3s("server", environment))
	}
	installK3s("")
	m.run("suffrage", "init")

	var want []string
	revision := 0
	check := func(name string) {
		t.Helper()
		const secrets = `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.data.key}{"\n"}{end}`
		var got string
		cluster{f}.await("the API server answers", func() (err error) {
			got, err = m.try("k3s", "kubectl", "get", "secrets", "-o", secrets)
			return err
		})
		if diff := cmp.Diff(want, slices.Collect(strings.Lines(got))); diff != "" {
			t.Fatalf("%s: Secrets (-before +after):\n%s", name, diff)
		}
		next, _ := strconv.Atoi(m.run("k3s", "kubectl", "create", "secret", "generic", name, "--from-literal=key="+name, "-o", "jsonpath={.metadata.resourceVersion}"))
		if next <= revision {
			t.Errorf("%s: the revision went from %d to %d", name, revision, next)
		}
		want, revision = slices.Collect(strings.Lines(m.run("k3s", "kubectl", "get", "secrets", "-o", secrets))), next
	}
	check("sqlite")
	m.refusesBrokenK3s("adopt")
	f.interruptMove("h1", "Noting this host", func() { m.refusesBrokenK3s("adopt") }, "adopt", "--confirm", "adopt K3s on h1")
	f.interruptMove("h1", "Starting and checking", func() {
		m.reboot()
		if _, err := m.try("systemctl", "start", "k3s"); err == nil {
			t.Error("K3s starts in the middle of a move")
		}
		for _, command := range []string{"init", "init --from /etc/hostname", "leave", "standby prepare", "cluster release"} {
			if _, err := m.try(strings.Fields("suffrage " + command)...); err == nil || !strings.Contains(err.Error(), "cluster adopt --undo") {
				t.Errorf("%s in the middle of a move: %v", command, err)
			}
		}
	}, "adopt", "--confirm", "adopt K3s on h1")
	check("adopt-undone")
	m.moveWithKills("adopt", "--confirm", "adopt K3s on h1")
	check("adopted")
	m.run("test", "!", "-e", "/var/lib/rancher/k3s/server/db/state.db")
	m.refusesBrokenK3s("release")
	m.run("suffrage", "config", "set", "member.quota", "4GiB")
	m.refusesMove("release", "would fall from 4GiB to 2GiB")
	m.put(k3sConfig+".d/50-quota.yaml", "etcd-arg: [quota-backend-bytes=8589934592]\n")
	f.interruptMove("h1", "Changing settings", func() {}, "release", "--confirm", "release K3s on h1")
	check("release-undone")
	m.moveWithKills("release", "--confirm", "release K3s on h1")
	check("released")
	m.run("suffrage", "cluster", "release") // a second run changes nothing

	// Now the services run as root, and K3s has an etcd.
	m.refusesMove("adopt", "would fall from 8GiB to 4GiB")
	m.run("suffrage", "config", "set", "member.quota", "8GiB")
	m.refusesBrokenK3s("adopt")
	m.run("suffrage", "config", "set", "maintenance.window", "Sun 03:00-04:00")
	m.refusesMove("adopt", "without a drain")
	m.run("suffrage", "config", "unset", "maintenance.window")
	m.refusesMove("adopt", "adopt K3s on h1")
	alarm := func(action pb.AlarmRequest_AlarmAction) {
		r := &pb.AlarmRequest{Action: action, Alarm: pb.AlarmType_NOSPACE, MemberID: m.k3sVoters()["h1"]}
		_, err := pb.NewMaintenanceClient(m.k3sEtcd().ActiveConnection()).Alarm(t.Context(), r)
		m.must(err)
	}
	alarm(pb.AlarmRequest_ACTIVATE)
	m.refusesMove("adopt", "etcd has an alarm")
	alarm(pb.AlarmRequest_DEACTIVATE)
	m.run("sh", "-c", "echo generic+http://127.0.0.1:9/ | suffrage config set --local notify -")
	m.moveWithKills("adopt", "--confirm", "adopt K3s on h1")
	check("adopted-again")
	m.run("runuser", "-u", "suffrage", "--", "test", "-r", "/etc/suffrage/secrets.yaml")

	// A fresh machine restores the snapshot that the move has saved.
	newest, err := snapshots.Latest(m.inside("/var/lib/suffrage/snapshots"))
	m.must(err)
	token := m.run("cat", "/var/lib/rancher/k3s/server/token")
	fresh := all.hosts["h2"]
	fresh.receive(newest.Path, "old.db")
	m.switchOff()
	m, want = fresh, slices.DeleteFunc(want, func(s string) bool { return strings.HasPrefix(s, "adopted-again ") })
	m.enter(m.confirmed("sudo suffrage init --from /root/old.db"))
	m.enter("sudo suffrage init --for-k3s")
	installK3s("K3S_TOKEN='" + strings.TrimSpace(token) + "'\n")
	check("restored")
}

// adoptedSettings let Suffrage's etcd elect as slowly as K3s's, for four hosts on one busy machine.
const adoptedSettings = "member: {heartbeat: 500ms, election_timeout: 5s}\ncontroller: {limits: {election_timeout: 5s, wal_fsync: 500ms, backend_commit: 1s, storage_quota: 268435456, memory_used_max: 1}}\n"

// TestPodsAdopted moves a whole K3s onto Suffrage's etcd, swaps all three voters, and moves it back. It undoes
// each move once, in its last step.
func TestPodsAdopted(t *testing.T) {
	part.In(part.RealK3sAdopted)
	c := bootCluster(t)
	c.configure(adoptedSettings)
	servers := slices.Clone(c.voters)
	objects := func() []string {
		return c.list("nodes,secrets,services,deployments,daemonsets,serviceaccounts", ":.kind,:.metadata.namespace,:.metadata.name,:.metadata.uid")
	}
	withoutOurs := func(all []string) []string { // Suffrage needs its accounts only beside K3s
		return slices.DeleteFunc(all, func(o string) bool { return strings.Contains(o, "suffrage") })
	}
	before, containers := withoutOurs(objects()), c.containers()
	processes := func() (all []string) {
		for _, name := range c.names {
			all = append(all, c.hosts[name].show(c.k3sUnit(name), "MainPID"))
		}
		return all
	}
	judge := c.writeNumbers()
	check := func(what string, change func()) traffic {
		t.Helper()
		seen := c.measure(what, change)
		t.Logf("%s: the API was away for %s", what, seen.writes().longestGap().Round(time.Second))
		if n := len(seen.ofKind("service").failed()); n > 0 {
			t.Errorf("%s: %d requests to a Service failed", what, n)
		}
		if diff := cmp.Diff(containers, c.containers()); diff != "" {
			t.Errorf("%s: pods restarted or moved (-before +after):\n%s", what, diff)
		}
		if diff := cmp.Diff(before, withoutOurs(objects())); diff != "" {
			t.Errorf("%s: objects (-before +after):\n%s", what, diff)
		}
		return seen
	}
	standbyCheck := func() {
		for _, m := range c.hosts {
			if said, err := m.try("suffrage", "standby", "check"); err != nil {
				t.Errorf("%s is not prepared: %v\n%s", m.name, err, said)
			}
		}
	}
	c.suffrage("mode", "dry-run")
	check("an undone adoption", func() {
		c.interruptMove("h2", "Starting and checking", func() {}, "adopt", "--confirm", "adopt K3s on h1,h2,h3")
	})
	check("adopt", func() { c.move("adopt", "--confirm", "adopt K3s on h1,h2,h3") })
	standbyCheck()
	if nodes := c.list("nodes", ":.metadata.finalizers"); strings.Contains(fmt.Sprint(nodes), "etcd") {
		t.Errorf("no Node can be deleted: %v", nodes)
	}

	running := processes()
	seen := check("three swaps", func() {
		c.suffrage("mode", "active", "--yes")
		in := c.standby()
		for _, out := range servers {
			c.suffrage("clear-quarantine", in)
			c.operate("swap", out, in)
			in = out
		}
		c.suffrage("mode", "dry-run")
	})
	if failed := seen.writes().failed(); len(failed) > 0 || !slices.Equal(running, processes()) {
		t.Errorf("in the swaps %d writes failed, and K3s's processes went from %v to %v", len(failed), running, processes())
	}

	check("an undone release", func() {
		othersPrepared := func() {
			c.await("h1 has changed its settings", func() error {
				_, err := c.hosts["h1"].try("grep", `"done":10`, "/var/lib/suffrage-move/state.json")
				return err
			})
		}
		c.interruptMove("h2", "Changing settings", othersPrepared, "release", "--confirm", "release K3s on h1,h2,h3")
	})
	check("release", func() { c.move("release", "--confirm", "release K3s on h1,h2,h3") })
	standbyCheck()
	c.wantAPIServers(servers...)
	judge()
	t.Log(c.suffrage("status"))
}

// longestGap is the longest time in which no request succeeded.
func (t traffic) longestGap() (gap time.Duration) {
	var ends []time.Time
	for _, r := range t.where(func(r request) bool { return r.failure == "" }) {
		ends = append(ends, r.began.Add(r.took))
	}
	slices.SortFunc(ends, time.Time.Compare)
	for i := 1; i < len(ends); i++ {
		gap = max(gap, ends[i].Sub(ends[i-1]))
	}
	return gap
}

// writeNumbers creates ConfigMaps on all servers in turn until judge is called. Each acknowledged one has
// to exist then, and to have a higher revision than the one before it.
func (c cluster) writeNumbers() (judge func()) {
	post := c.adminClient()
	var written []string
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for i, last := 0, 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
			name := fmt.Sprint("number-", i)
			revision, err := post(c.hosts[c.names[i%3]], name)
			if err != nil {
				continue
			}
			if revision <= last {
				c.t.Errorf("%s has revision %d, after %d", name, revision, last)
			}
			written, last = append(written, name), revision
		}
	}()
	end := sync.OnceFunc(func() { close(stop); <-stopped })
	c.t.Cleanup(end)
	return func() {
		end()
		exist := c.list("configmaps", ":.metadata.name")
		lost := slices.DeleteFunc(slices.Clone(written), func(name string) bool { return slices.Contains(exist, name) })
		if c.t.Logf("%d writes were acknowledged", len(written)); len(lost) > 0 || len(written) == 0 {
			c.t.Errorf("lost: %v", lost)
		}
	}
}

// adminClient returns a function that creates a ConfigMap at a host's API server, and returns its revision.
func (c cluster) adminClient() func(m *machine, name string) (int, error) {
	h1 := c.hosts["h1"]
	cfg, err := clientcmd.RESTConfigFromKubeConfig([]byte(h1.run("cat", adminConfig)))
	h1.must(err)
	cfg.Timeout, cfg.Proxy = 5*time.Second, http.ProxyURL(nil)
	client, err := rest.HTTPClientFor(cfg)
	h1.must(err)
	return func(m *machine, name string) (int, error) {
		resp, err := client.Post("https://"+m.address+":6443/api/v1/namespaces/default/configmaps", "application/json", strings.NewReader(`{"metadata": {"name": "`+name+`"}}`))
		if err != nil {
			return 0, err
		}
		defer resp.Body.Close()
		var made struct {
			Metadata struct{ ResourceVersion string }
		}
		if err := json.NewDecoder(resp.Body).Decode(&made); err != nil || resp.StatusCode != http.StatusCreated {
			return 0, fmt.Errorf("%s: %w", resp.Status, err)
		}
		return strconv.Atoi(made.Metadata.ResourceVersion)
	}
}
