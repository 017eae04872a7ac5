package membertest

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const big = "big"

// Fill writes until the cluster's database is full. Give it a small quota.
func Fill(t testing.TB, cl *clientv3.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	for {
		if _, err := cl.Put(ctx, big, strings.Repeat("x", 256<<10)); errors.Is(err, rpctypes.ErrNoSpace) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

// Empty makes room again: it compacts, defragments each member and disarms the alarm.
func Empty(t testing.TB, cl *clientv3.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r, err := cl.Get(ctx, big)
	must(err)
	_, err = cl.Compact(ctx, r.Header.Revision, clientv3.WithCompactPhysical())
	must(err)
	list, err := cl.MemberList(ctx)
	must(err)
	for _, m := range list.Members { // cl's endpoints may be hosts without a member, too
		_, err = cl.Defragment(ctx, m.ClientURLs[0])
		must(err)
	}
	_, err = cl.AlarmDisarm(ctx, &clientv3.AlarmMember{})
	must(err)
}
