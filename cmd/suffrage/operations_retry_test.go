package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestRetryTakesOnlyFailedOperations(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	o := newOwner(t, c.Members...)
	undone := membership.Operation{ID: "20260228t000000-1", Out: "h3", In: "h4", Outcome: membership.Undone, Ended: time.Now()}
	if err := etcd.NewHistory(configured(t, c), nil).Record(t.Context(), 1, undone); err != nil {
		t.Fatal(err)
	}
	recordSome(t, c)
	o.fails(exitUsage, `there is no operation "x"`, "operations", "retry", "x")
	o.fails(exitFailed, "needs no retry", "operations", "retry", "20260301t000000-1")
	o.fails(exitFailed, "superseded it: suffrage operations show 20260302t000000-2", "operations", "retry", undone.ID, "-o", "json")
	var offered strings.Builder
	run(t.Context(), []string{"__complete", "operations", "retry", "--config", o.settings, ""}, &offered, io.Discard)
	if !strings.HasPrefix(offered.String(), undone.ID+"\tswap h3 → h4 undone\n:") {
		t.Errorf("the completion offers %q", &offered)
	}
}
