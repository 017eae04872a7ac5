package etcd_test

import (
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestPermissionIsStoredApartFromItsRequest(t *testing.T) {
	t.Parallel()
	ctx, cl := patient(t), clientOf(t, membertest.New(t, membertest.Options{Size: 1}))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	expect := func(permitted bool) {
		t.Helper()
		got, err := etcd.LoadRequest(ctx, cl)
		must(err)
		stored, err := cl.Get(ctx, "/suffrage/request")
		must(err)
		if got.Permitted != permitted || strings.Contains(string(stored.Kvs[0].Value), "permitted") { // older controllers would reject it
			t.Errorf("%s is read as %+v, want permitted %t", stored.Kvs[0].Value, got, permitted)
		}
	}
	at := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	must(etcd.SetTarget(ctx, cl, membership.Request{Target: 3, By: "anna", At: at, Permitted: true}, true))
	expect(true)
	plain := membership.Request{Dead: "h3", Member: "a1", By: "anna", At: at}
	must(etcd.PutRequest(ctx, cl, plain)) // it takes the place of the target, and not its permission
	expect(false)
	must(etcd.ClearRequest(ctx, cl, nil, plain, nil))

	permitted := plain
	permitted.Permitted = true
	must(etcd.PutRequest(ctx, cl, permitted))
	expect(true)
	must(etcd.ClearRequest(ctx, cl, nil, permitted, nil))
	must(etcd.PutRequest(ctx, cl, plain))
	expect(false)
}
