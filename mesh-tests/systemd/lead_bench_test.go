package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/mesh-tests/part"
)

// TestLeadCost alternates "suffrage lead" with "etcdctl move-leader", while clients write. None of the writes during our moves may
// fail.
func TestLeadCost(t *testing.T) {
	part.In(part.BenchLead)
	etcdctl := os.Getenv("SUFFRAGE_ETCDCTL")
	moves, _ := strconv.Atoi(os.Getenv("SUFFRAGE_BENCH_LEAD"))
	if moves == 0 {
		t.Skip("SKIPPED: run make bench-lead")
	}
	if ranAlone(t) {
		return
	}
	f := bootK3sWith(t, bootInstalled, "", "h1", "h2", "h3")
	f.enterK3s()

	for _, c := range []struct {
		roundTrip        time.Duration
		perSecond, moves int
	}{{0, 50, moves}, {100 * time.Millisecond, 50, moves}, {0, 250, moves / 2}, {300 * time.Millisecond, 50, moves / 2}} {
		t.Run(fmt.Sprintf("%v,%d", c.roundTrip, c.perSecond), func(sub *testing.T) {
			cluster{f}.reportTo(sub)
			defer cluster{f}.reportTo(t)
			for _, m := range f.hosts {
				if c.roundTrip > 0 {
					defer m.delay(c.roundTrip / 4)() // a packet passes the links of two hosts
				}
			}
			f.compareMoves(etcdctl, c.perSecond, c.moves)
		})
	}
}

func (f *fleet) compareMoves(etcdctl string, perSecond, moves int) {
	f.t.Helper()
	h1 := f.hosts["h1"]
	client := h1.k3sEtcd()
	type span struct{ from, to time.Time }
	methods := []struct {
		name  string
		move  func(from, to *machine)
		spans []span
	}{
		{name: "suffrage lead", move: func(_, to *machine) { h1.leadTo(to.name) }},
		{name: "etcdctl move-leader", move: func(from, to *machine) { f.moveByEtcdctl(etcdctl, client, from, to) }},
	}

	w := f.startWriters(perSecond)
	for range moves {
		for i := range methods {
			leader, next := f.leaderAndNext(client, f.names...)
			began := time.Now()
			methods[i].move(f.hosts[leader], f.hosts[next])
			time.Sleep(2 * time.Second) // for the writes that were held
			methods[i].spans = append(methods[i].spans, span{began, time.Now()})
		}
	}
	all := w.stop()

	for i, method := range methods {
		var writes, worst traffic
		for _, s := range method.spans {
			during := all.between(s.from, s.to)
			writes, worst = append(writes, during...), append(worst, request{took: during.longest()})
		}
		hung := writes.failed().where(func(r request) bool { return r.took > slowRequest })
		f.t.Logf("%-19s %d moves, %d writes: %d failed at once, %d hung; the longest took %v, and in a typical move %v", method.name, moves,
			len(writes), len(writes.failed())-len(hung), len(hung), writes.longest().Round(time.Millisecond), worst.median().Round(time.Millisecond))
		if i == 0 && len(writes.failed()) > 0 {
			f.t.Errorf("writes failed: %s", writes)
		}
	}
}

func (f *fleet) moveByEtcdctl(etcdctl string, client *clientv3.Client, from, to *machine) {
	f.t.Helper()
	status, err := f.askEtcdOf(to, client)
	to.must(err)
	dir := filepath.Join(from.dir, "root/var/lib/rancher/k3s/server/tls/etcd")
	out, err := exec.Command(etcdctl, "--cacert", dir+"/server-ca.crt", "--cert", dir+"/client.crt", "--key", dir+"/client.key",
		"--endpoints", "https://"+from.address+":2379", "--dial-timeout", "10s", "--command-timeout", "20s",
		"move-leader", strconv.FormatUint(status.Header.MemberId, 16)).CombinedOutput()
	if err != nil {
		f.t.Fatalf("etcdctl: %v: %s", err, out)
	}
}
