package endpoint

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"suffrage/internal/datastore/member/membertest"
)

// TestReadsWhileTheLeaderChanges: etcd answers "leader changed" to the first read that waits
// for a quorum during an election. No client of the endpoint sees that.
func TestReadsWhileTheLeaderChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	f := newFleet(t, nil)
	f.waitForFacts("it has a route", hasRoute)
	if _, err := f.client.Put(t.Context(), "k", "v"); err != nil {
		t.Fatal(err)
	}
	// Plain gRPC: etcd's client would repeat reads itself.
	conn, err := grpc.NewClient("passthrough:///"+f.o.Config.Listen, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	kv, key := pb.NewKVClient(conn), &pb.RangeRequest{Key: []byte("k")}
	for name, read := range map[string]func(context.Context) (*pb.RangeResponse, error){
		"whole": func(ctx context.Context) (*pb.RangeResponse, error) { return kv.Range(ctx, key) },
		"in parts": func(ctx context.Context) (*pb.RangeResponse, error) {
			s, err := kv.RangeStream(ctx, key)
			if err != nil {
				return nil, err
			}
			r, err := s.Recv()
			return r.GetRangeResponse(), err
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			var reader sync.WaitGroup
			reader.Go(func() {
				for ctx.Err() == nil {
					call, cancel := context.WithTimeout(t.Context(), membertest.Patience)
					r, err := read(call)
					cancel()
					if err != nil || len(r.Kvs) != 1 {
						t.Errorf("got %v, %v", r, err)
						return
					}
				}
			})
			before := testutil.ToFloat64(f.o.Metrics.repeated)
			// A look of the endpoint's may be the first one that waits: then once more.
			f.waitUntil("a read was repeated", func() bool {
				f.forceElection()
				return testutil.ToFloat64(f.o.Metrics.repeated) > before || t.Failed()
			})
			stop()
			reader.Wait()
		})
	}
}

// forceElection has the leader lose its quorum, and all of them elect anew.
func (f *fleet) forceElection() {
	f.t.Helper()
	leader := f.memberWithID(f.waitForFacts("it has a route", hasRoute).Writes)
	signal := func(s syscall.Signal) {
		for _, m := range f.alive() {
			if m != leader {
				m.Signal(s)
			}
		}
	}
	at, err := grpc.NewClient("passthrough:///"+leader.Address.String()+":2379", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		f.t.Fatal(err)
	}
	defer at.Close()
	signal(syscall.SIGSTOP)
	defer signal(syscall.SIGCONT)
	f.waitUntil("the leader steps down", func() bool {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
		defer cancel()
		s, err := pb.NewMaintenanceClient(at).Status(ctx, &pb.StatusRequest{})
		return err == nil && s.Leader == 0
	})
}
