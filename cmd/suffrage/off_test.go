package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/loopback"
)

// A whole fleet is switched off, in different orders, and on again. Every controller ends
// though etcd is gone, no write that was acknowledged is lost, and one controller leads.
func TestFleetOffAndOn(t *testing.T) {
	if loopback.RanBeside(t) {
		return
	}
	cluster := membertest.New(t, membertest.Options{})
	client, err := etcd.Config{Endpoints: cluster.Endpoints(), Timeout: fitness.Duration(2 * time.Second)}.Client()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	var written atomic.Int64
	for _, order := range []string{"mmmccc", "cmmcmc"} { // members and controllers
		running := startControllers(t, cluster)
		ctx, off := context.WithCancel(t.Context())
		begun, done := make(chan struct{}, 1), make(chan struct{})
		go func() {
			defer close(done)
			for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
				if _, err := client.Put(ctx, fmt.Sprintf("written/%d", written.Load()), ""); err == nil {
					written.Add(1)
					select {
					case begun <- struct{}{}:
					default:
					}
				}
			}
		}()
		<-begun
		members := cluster.Members
		for _, what := range order {
			if what == 'm' {
				members[0].Signal(syscall.SIGTERM)
				if _, err := members[0].Wait(); err != nil {
					t.Error(err)
				}
				members = members[1:]
				continue
			}
			running[0].cancel()
			select {
			case <-running[0].ended:
			case <-time.After(membertest.Patience):
				t.Fatalf("%s: a controller does not end:\n%s", order, &running[0].log)
			}
			running = running[1:]
		}
		off()
		<-done

		for _, m := range cluster.Members {
			m.Start(false, false)
		}
		for _, m := range cluster.Members {
			m.WaitServing()
		}
		r, err := client.Get(t.Context(), "written/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil || r.Count < written.Load() {
			t.Errorf("%s: %d writes were acknowledged; found: %+v, %v", order, written.Load(), r, err)
		}
	}
	for _, c := range startControllers(t, cluster) {
		c.end()
	}
}

// startControllers starts one on each voter and waits until one of them leads.
func startControllers(t *testing.T, cluster *membertest.Cluster) (all []*ran) {
	t.Helper()
	for _, m := range cluster.Members {
		all = append(all, runController(t, newOwner(t, cluster.Members...).settings, m.Address.String()))
	}
	for end := time.Now().Add(2 * membertest.Patience); ; time.Sleep(100 * time.Millisecond) {
		leading := 0
		for _, c := range all {
			r, err := http.Get("http://" + c.address + ":7402/readyz")
			if err != nil {
				continue
			}
			b, _ := io.ReadAll(r.Body)
			r.Body.Close()
			if strings.HasPrefix(string(b), "leading") {
				leading++
			}
		}
		if leading == 1 {
			return all
		}
		if time.Now().After(end) {
			t.Fatalf("%d controllers lead:\n%s", leading, &all[0].log)
		}
	}
}
