package systemd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"suffrage/internal/base/poll"
	"suffrage/membership/etcd"
)

// loopbackEtcd is a client of the host's etcd that connects as K3s does: from within the host, to 127.0.0.1.
func (m *machine) loopbackEtcd() *clientv3.Client {
	m.t.Helper()
	dir := filepath.Join(m.dir, "root/var/lib/rancher/k3s/server/tls/etcd")
	tls, err := etcd.Config{CA: dir + "/server-ca.crt", Cert: dir + "/client.crt", Key: dir + "/client.key"}.TLS()
	m.must(err)
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{"https://127.0.0.1:2379"}, TLS: tls, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(m.dialInside)},
	})
	m.must(err)
	m.t.Cleanup(func() { client.Close() })
	return client
}

// dialInside opens a connection in the host's network.
func (m *machine) dialInside(ctx context.Context, address string) (conn net.Conn, err error) {
	network, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", m.leader))
	if err != nil {
		return nil, err
	}
	var dialing sync.WaitGroup
	dialing.Go(func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		if err = unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	})
	dialing.Wait()
	return conn, errors.Join(err, network.Close())
}

// writers write to etcd at a steady rate, and repeat no write. A write that hangs does not delay the next one.
type writers struct {
	stopWriting context.CancelFunc
	running     sync.WaitGroup

	mu     sync.Mutex
	writes traffic
}

const writerCount = 50

// startWriters spreads the writers over the hosts. Each has a connection of its own.
func (f *fleet) startWriters(perSecond int) *writers {
	f.t.Helper()
	ctx, stop := context.WithCancel(f.t.Context())
	w, period := &writers{stopWriting: stop}, writerCount*time.Second/time.Duration(perSecond)
	f.t.Cleanup(func() { w.stop() })
	clients := make([]*clientv3.Client, writerCount)
	for i := range clients {
		m := f.hosts[f.names[i%len(f.names)]]
		clients[i] = m.loopbackEtcd()
		_, err := clients[i].Get(ctx, "/writers", clientv3.WithSerializable())
		m.must(err)
	}
	for i, client := range clients {
		w.running.Go(func() {
			for wait := rand.N(period); poll.Sleep(ctx, wait); wait = period {
				w.running.Go(func() { w.write(client, f.names[i%len(f.names)], i) })
			}
		})
	}
	return w
}

func (w *writers) write(client *clientv3.Client, host string, writer int) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second) // etcd gives up after 15 s
	defer cancel()
	r := request{host: host, kind: "write", began: time.Now()}
	if _, err := client.Put(ctx, fmt.Sprint("/writers/", writer), r.began.String()); err != nil {
		r.failure = err.Error()
	}
	r.took = time.Since(r.began)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes = append(w.writes, r)
}

// stop returns all writes, once the last one has ended.
func (w *writers) stop() traffic {
	w.stopWriting()
	w.running.Wait()
	return w.writes
}

// between returns the requests that began in this time.
func (t traffic) between(from, to time.Time) traffic {
	return t.where(func(r request) bool { return !r.began.Before(from) && r.began.Before(to) })
}

// leaderAndNext returns the host that leads K3s's etcd, and the voter after it.
func (f *fleet) leaderAndNext(client *clientv3.Client, voters ...string) (leader, next string) {
	f.t.Helper()
	await(f.t, "a voter leads", func() error {
		for i, name := range voters {
			if status, err := f.askEtcdOf(f.hosts[name], client); err == nil && status.Leader == status.Header.MemberId {
				leader, next = name, voters[(i+1)%len(voters)]
				return nil
			}
		}
		return errors.New("none says so")
	})
	return leader, next
}
