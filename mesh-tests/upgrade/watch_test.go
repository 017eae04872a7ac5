package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/mesh-tests/history"
)

// election is below which controllers stand for it in etcd. The one whose key is oldest leads.
const election = "/suffrage/controller/"

// watch has clients write, and looks at who leads the controllers. The judge ends that.
func (f *fleet) watch() (judge func()) {
	f.t.Helper()
	ctx, end := context.WithCancel(context.Background())
	var all sync.WaitGroup
	stop := func() { end(); all.Wait() }
	f.t.Cleanup(stop) // a test that fails does not reach the judge
	var judges []func()
	// As an API server does on a voter's host and on a standby's, which restart too.
	for _, host := range []string{"h1", "h3"} {
		client, err := f.Endpoint(host)
		f.do(err)
		c := &history.Clients{Client: client, Prefix: "/upgrade/" + host + "/", Once: true}
		var seen history.History
		var writes history.Writes
		all.Go(func() {
			defer client.Close()
			seen, writes = c.Run(ctx)
		})
		f.wait("clients write through the datastore endpoint of "+host, func() error {
			if n := c.Acknowledged(); n < 50 {
				return fmt.Errorf("%d writes", n)
			}
			return nil
		})
		judges = append(judges, func() { history.Judge(f.t, seen, writes, "") })
	}
	all.Go(func() { f.watchElection(ctx) })
	all.Go(func() { f.watchLeading(ctx) })
	return func() {
		f.t.Helper()
		stop()
		for _, judge := range judges {
			judge()
		}
	}
}

// watchElection reports when no controller stands for election.
func (f *fleet) watchElection(ctx context.Context) {
	there, err := f.Client.Get(ctx, election, clientv3.WithPrefix())
	if err != nil {
		f.t.Error(err)
		return
	}
	standing := map[string]bool{}
	for _, kv := range there.Kvs {
		standing[string(kv.Key)] = true
	}
	changes := 0
	for r := range f.Client.Watch(ctx, election, clientv3.WithPrefix(), clientv3.WithRev(there.Header.Revision+1)) {
		if r.Err() != nil && ctx.Err() == nil {
			f.t.Errorf("the election could not be watched: %v", r.Err())
		}
		for _, e := range r.Events {
			changes++
			if e.Type == clientv3.EventTypeDelete {
				delete(standing, string(e.Kv.Key))
			} else {
				standing[string(e.Kv.Key)] = true
			}
			if len(standing) == 0 {
				f.t.Errorf("no controller stood for election at revision %d", e.Kv.ModRevision)
			}
		}
	}
	if changes == 0 {
		f.t.Error("the election did not change, though every controller was restarted")
	}
}

// watchLeading reports when two controllers say that they lead, twice in a row: the pages of
// one look are not read at the same moment.
func (f *fleet) watchLeading(ctx context.Context) {
	before, looks := "", 0
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		var leading []string
		for _, p := range f.Services(ctx) {
			if p.Service == "controller" && slices.Contains(strings.Split(p.Text, "\n"), "suffrage_leading 1") {
				leading = append(leading, p.Host)
			}
		}
		now := fmt.Sprint(leading)
		if len(leading) > 1 && now == before {
			f.t.Errorf("the controllers of %v lead at the same time", leading)
		}
		if len(leading) > 0 {
			looks++
		}
		before = now
	}
	if looks == 0 {
		f.t.Error("no controller ever said that it leads")
	}
}
