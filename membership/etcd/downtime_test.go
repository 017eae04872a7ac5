package etcd_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
)

func testDowntime(t *testing.T, cl *clientv3.Client) {
	ctx := patient(t)
	now := time.Now().UTC()
	down := func(host string) membership.Downtime {
		return membership.Downtime{Host: host, Member: "a1", By: "anna", Since: now, Until: now.Add(time.Hour)}
	}
	// Many ask in the same moment, each for another host.
	var all sync.WaitGroup
	var mu sync.Mutex
	var got []string
	for i := range 8 {
		all.Go(func() {
			host := fmt.Sprintf("h%d", i)
			err := etcd.TakeDown(ctx, cl, nil, down(host))
			place := (*control.PlaceError)(nil)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				got = append(got, host)
			case !errors.As(err, &place) || place.There.By != "anna":
				t.Errorf("%s: %v", host, err)
			}
		})
	}
	all.Wait()
	if len(got) != 1 {
		t.Fatalf("%v may go down at once", got)
	}
	there, err := etcd.LoadDowntime(ctx, cl)
	if err != nil || there == nil || there.Host != got[0] || !there.Until.Equal(now.Add(time.Hour)) {
		t.Fatalf("%+v, %v", there, err)
	}
	if err := etcd.TakeDown(ctx, cl, nil, down(got[0])); err != nil {
		t.Errorf("the same host again: %v", err)
	}
	other := down(got[0])
	if other.By = "ben"; !errors.As(etcd.TakeDown(ctx, cl, nil, other), new(*control.PlaceError)) {
		t.Error("another person may take the same host down, too")
	}
	led, err := etcd.Leaving(ctx, pb.NewKVClient(cl.ActiveConnection()))
	if err != nil || !led[0xa1] {
		t.Errorf("clients are led to it: %v, %v", led, err)
	}
	if marks, _ := etcd.Marks(ctx, cl); marks["downtime"] != (membership.Mark{}) {
		t.Errorf("it counts as a mark: %v", marks)
	}
	if removals, err := etcd.Removals(ctx, cl); err != nil || len(removals) != 0 {
		t.Errorf("it counts as a removal: %v, %v", removals, err)
	}
	earlier := down(got[0])
	earlier.Since = earlier.Since.Add(-time.Minute)
	for _, d := range []membership.Downtime{down("h99"), earlier} {
		if err := etcd.EndDowntime(ctx, cl, d, etcd.LogEntry{At: now, By: "ben"}); err != nil {
			t.Error(err)
		}
		if there, _ := etcd.LoadDowntime(ctx, cl); there == nil {
			t.Fatalf("the end of %+v ended it", d)
		}
	}
	// A newer version may write more.
	if _, err := cl.Put(ctx, "/suffrage/hosts/downtime", fmt.Sprintf(`{"host":"h7","by":"ben","since":%q,"until":%q,"novel":{"a":1}}`, now.Format(time.RFC3339), now.Add(time.Hour).Format(time.RFC3339))); err != nil {
		t.Fatal(err)
	}
	there, err = etcd.LoadDowntime(ctx, cl)
	if err != nil || there == nil || there.Host != "h7" {
		t.Fatalf("a newer record: %+v, %v", there, err)
	}
	err = etcd.EndDowntime(ctx, cl, *there, etcd.LogEntry{At: now, By: "ben"})
	if there, _ := etcd.LoadDowntime(ctx, cl); err != nil || there != nil {
		t.Errorf("%v; there is %+v", err, there)
	}
	if err := etcd.TakeDown(ctx, cl, nil, membership.Downtime{Host: "h1"}); err == nil {
		t.Error("a downtime without an end was written")
	}
	words, err := etcd.LogEntries(ctx, cl, 1)
	if err != nil || len(words) != 1 || words[0].What != "host up h7" {
		t.Errorf("%+v, %v", words, err)
	}
}
