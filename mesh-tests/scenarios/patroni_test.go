package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// patroniSettings are Patroni's default times, except for a shorter loop_wait: it makes more requests.
const patroniSettings = `scope: pg
name: %[1]s
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
bootstrap:
  dcs: {ttl: 30, loop_wait: 2, retry_timeout: 10}
  initdb: [no-sync]
  pg_hba: [host all all all trust, host replication all all trust]
postgresql:
  listen: "%[2]s:5432"
  connect_address: "%[2]s:5432"
  data_dir: %[3]s/postgres
  pgpass: %[3]s/pgpass
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: lab}}
  parameters: {unix_socket_directories: %[3]s, shared_buffers: 16MB}
`

// Debian's Patroni and etcdctl use what suffrage client add prints, from hosts that serve no endpoint.
func TestPatroni(t *testing.T) {
	part.In(part.MeshLinks)
	if ranBeside(t) {
		return
	}
	programs := os.Getenv("SUFFRAGE_PATRONI")
	if programs == "" {
		t.Skip("SKIPPED, nothing was proven: SUFFRAGE_PATRONI is not set: make mesh")
	}
	f := begin(t, lab.Plan{Hosts: 6, Voters: 3, Controllers: []string{"h1", "h2"}, Period: 50 * time.Millisecond, ClientHosts: []string{"h1", "h2", "h4"}})
	f.wait("three hosts serve clients", func() bool { return strings.Count(f.command("h1", "client", "list"), ":2479") == 3 })
	add := []string{"client", "add", "patroni", "--prefix", "/service/", "--dir", filepath.Join(f.Node("h6").Dir, "client")}
	printed := f.command("h3", add...)
	t.Logf("client add prints:\n%s", printed)
	etcdctl := func(command string) (string, error) {
		return f.Node("h6").Run(t.Context(), "sh", "-c", "unset HTTPS_PROXY\n"+printed+programs+"/etcdctl --command-timeout 30s --dial-timeout 30s "+command+" 2>&1")
	}
	expect := func(command, want string) {
		t.Helper()
		if said, err := etcdctl(command); !strings.Contains(said, want) {
			f.fail("etcdctl %s: %s, %v; want %q", command, said, err, want)
		}
	}
	expect("put /service/greeting hello", "OK")
	expect("lock /service/lock echo locked", "locked")
	expect("endpoint health --cluster", lab.Address(4).String()+":2479 is healthy")
	expect("get --prefix /suffrage/", "not all under the prefix /service/")
	expect("member remove 1", "but not /etcdserverpb.Cluster/MemberRemove")
	expect("compaction 2", "but not /etcdserverpb.KV/Compact")

	f.startPatroni(programs, "h5", printed)
	f.wait("Patroni leads on h5", func() bool { return f.Node("h5").Logged("patroni", "the leader with the lock") })
	f.startPatroni(programs, "h6", printed)
	f.wait("Patroni follows on h6", func() bool { return f.Node("h6").Logged("patroni", "a secondary, and following a leader") })
	before := f.patroniLeader()

	for _, swap := range [][2]string{{"h1", "h4"}, {"h2", "h5"}, {"h3", "h6"}} {
		f.completed(f.ask(swap[0], swap[1]))
	}
	f.well("h4", "h5", "h6")
	f.command("h3", add...) // a renewal ends its watches
	f.fault("the agent of h1, which serves clients, is killed", f.Node("h1").Crash("agent"))
	led := strings.Count(f.patroniLog("h5"), "the leader with the lock")
	f.wait("Patroni goes on", func() bool { return strings.Count(f.patroniLog("h5"), "the leader with the lock") > led+2 })
	if after := f.patroniLeader(); after != before {
		f.fail("Patroni's leader was %s, and is %s", before, after)
	}
	if logs := f.patroniLog("h5") + f.patroniLog("h6"); regexp.MustCompile(`(?i)demot(ed|ing)|promot(ed|ing)`).MatchString(logs) {
		f.fail("Patroni changed a role:\n%s", logs)
	}
	expect("get /service/greeting", "hello")

	t.Log(f.command("h4", "client", "list"))
	f.command("h4", "client", "remove", "patroni")
	f.wait("Patroni has lost its access", func() bool { return f.Node("h5").Logged("patroni", "Demoting self") })
	if _, err := f.Node("h3").Suffrage(t.Context(), add...); err == nil || !strings.Contains(err.Error(), "is not the key of a client") {
		f.fail("the removed key was added again: %v", err)
	}
	f.well("h4", "h5", "h6")
}

// startPatroni starts it with the settings that client add has printed.
func (f *fleet) startPatroni(programs, host, printed string) {
	f.t.Helper()
	n := f.Node(host)
	settings, file := fmt.Sprintf(patroniSettings, host, lab.Address(n.Number), n.Dir), filepath.Join(n.Dir, "patroni.yml")
	for line := range strings.Lines(printed) {
		if setting, ok := strings.CutPrefix(line, "# "); ok {
			settings += setting
		}
	}
	f.do(os.WriteFile(file, []byte(settings), 0o600))
	// PostgreSQL does not run as root. In a user namespace it has another name, and can still use root's files.
	_, err := n.Start(f.t.Context(), "patroni", "unshare", "--map-user=nobody", "--map-group=nogroup", programs+"/patroni", file)
	f.do(err)
}

func (f *fleet) patroniLog(host string) string {
	log, err := os.ReadFile(filepath.Join(f.Node(host).Dir, "patroni.log"))
	f.do(err)
	return string(log)
}

// patroniLeader describes the leader key. If the key was lost even once, it has another revision.
func (f *fleet) patroniLeader() string {
	f.t.Helper()
	var got *clientv3.GetResponse
	f.wait("Patroni's leader key is read", func() bool {
		var err error
		got, err = f.Client.Get(f.t.Context(), "/service/pg/leader")
		return err == nil
	})
	if len(got.Kvs) == 0 {
		f.fail("Patroni has no leader")
		return "nobody"
	}
	return fmt.Sprintf("%s since revision %d with lease %x", got.Kvs[0].Value, got.Kvs[0].CreateRevision, got.Kvs[0].Lease)
}
