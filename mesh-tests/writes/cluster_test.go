package writes

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/demo"
	"suffrage/mesh-tests/lab"
)

var voters = []string{"h1", "h2", "h3"}

// server is a host with an etcd, and a client that uses only that member, as K3s's API server does.
type server struct {
	*lab.Host
	disk   *lab.Disk
	data   string // where the disk is mounted
	client *clientv3.Client
}

type cluster struct {
	t       *testing.T
	network *lab.Network
	servers map[string]*server
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) closeAtEnd(x io.Closer) { c.t.Cleanup(func() { c.must(x.Close()) }) }

func urlOf(host, port int) string { return fmt.Sprintf("http://%s:%d", lab.Address(host), port) }

// newCluster starts the voters with K3s's timing.
func newCluster(t *testing.T, etcd string) *cluster {
	network, err := lab.NewNetwork(len(voters))
	c := &cluster{t, network, map[string]*server{}}
	c.must(err)
	c.closeAtEnd(network)
	var members []string
	for i, name := range voters {
		s := &server{data: t.TempDir()}
		s.disk, err = lab.MountDisk(t.TempDir(), s.data)
		c.must(err)
		c.closeAtEnd(s.disk)
		c.servers[name], members = s, append(members, name+"="+urlOf(i+1, 2380))
	}
	supervisor := demo.NewSupervisor()
	for i, name := range voters {
		s, client, peer := c.servers[name], urlOf(i+1, 2379), urlOf(i+1, 2380)
		s.Host, err = lab.NewHost(network, supervisor, i+1, t.TempDir())
		c.must(err)
		c.closeAtEnd(s.Host)
		// The lab names a proxy that does not answer, and etcd would use it for its peers.
		_, err = s.Start(t.Context(), "etcd", "env", "NO_PROXY=*", etcd, "--name="+name, "--data-dir="+filepath.Join(s.data, "etcd"),
			"--listen-client-urls="+client, "--advertise-client-urls="+client, "--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer,
			"--initial-cluster="+strings.Join(members, ","), "--election-timeout=5000", "--heartbeat-interval=500", "--log-level=error")
		c.must(err)
		s.client, err = clientv3.New(clientv3.Config{Endpoints: []string{client}, Logger: zap.NewNop(),
			DialOptions: []grpc.DialOption{grpc.WithNoProxy()}})
		c.must(err)
		c.t.Cleanup(func() { _ = s.client.Close() }) // it returns its own cancellation
	}
	return c
}

// lead makes a voter the leader.
func (c *cluster) lead(voter string) {
	polltest.NoError(c.t, time.Minute, voter+" leads", func() error {
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		defer cancel()
		own := c.servers[voter].client
		status, err := own.Status(ctx, own.Endpoints()[0])
		if err != nil || status.Leader == status.Header.MemberId {
			return err
		}
		for _, s := range c.servers {
			_, _ = s.client.MoveLeader(ctx, status.Header.MemberId) // only the leader accepts
		}
		return fmt.Errorf("%x leads", status.Leader)
	})
}

// slowDown sets the time of a voter's fsyncs, and of its round trips to the others.
func (c *cluster) slowDown(voter string, fsync, trip time.Duration) {
	slow := c.servers[voter]
	slow.disk.Slow("", fsync)
	for _, peer := range c.servers {
		if peer != slow {
			c.must(c.network.Set(slow.Number, peer.Number, lab.Link{Delay: trip / 2}))
			c.must(c.network.Set(peer.Number, slow.Number, lab.Link{Delay: trip / 2}))
		}
	}
}

// probe returns the median time of a few calls.
func (c *cluster) probe(call func() error) fitness.Figure {
	took := make([]fitness.Figure, 5)
	for i := range took {
		began := time.Now()
		c.must(call())
		took[i] = fitness.Figure(time.Since(began).Seconds())
	}
	slices.Sort(took)
	return took[len(took)/2]
}

// measureFsync times small appends beside a voter's datastore, as its agent would.
func (c *cluster) measureFsync(voter string) fitness.Figure {
	f, err := os.Create(filepath.Join(c.servers[voter].data, "probe"))
	c.must(err)
	defer func() { c.must(f.Close()) }()
	return c.probe(func() error {
		if _, err := f.Write(make([]byte, 2048)); err != nil {
			return err
		}
		return f.Sync()
	})
}

// measureTrip times TCP's handshake, which takes one round trip.
func (c *cluster) measureTrip(from, to string) fitness.Figure {
	return c.probe(func() error {
		return c.network.In(c.servers[from].Number, func() error {
			conn, err := net.DialTimeout("tcp", lab.Address(c.servers[to].Number).String()+":2380", time.Minute)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	})
}

// measureDelays measures the disks and links now, and returns those figures.
func (c *cluster) measureDelays() fitness.Delays {
	fsyncs, trips := map[string]fitness.Figure{}, map[[2]string]fitness.Figure{}
	for i, voter := range voters {
		fsyncs[voter] = c.measureFsync(voter)
		for _, peer := range voters[:i] {
			trips[[2]string{peer, voter}] = c.measureTrip(peer, voter)
		}
	}
	return fitness.Delays{
		Fsync: func(voter string) fitness.Figure { return fsyncs[voter] },
		Trip:  func(a, b string) fitness.Figure { return trips[[2]string{min(a, b), max(a, b)}] },
	}
}
