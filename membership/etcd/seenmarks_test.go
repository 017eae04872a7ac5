package etcd_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/rules/event"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestOnlyChangedAnnotationsEnterTheHistory(t *testing.T) {
	t.Parallel()
	kv := clientOf(t, membertest.New(t, membertest.Options{Size: 1}))
	pin := membership.Mark{Pinned: &membership.Say{Value: true, By: "kubectl on its Node", Reason: "rack"}}
	both, at := event.HostMarks{ByCommand: pin, ByAnnotation: pin}, time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)

	var former etcd.Leadership
	errDone := errors.New("done")
	who := etcd.Candidate{Host: "h1", Instance: "a"}
	err := etcd.Lead(patient(t), kv, who, time.Minute, func(ctx context.Context, l etcd.Leadership) error {
		former = l
		for _, marks := range []event.HostMarks{both, both, {ByCommand: pin}} { // the second is a retry
			if err := etcd.SaveSeenMarks(ctx, kv, l, "h4", marks, at); err != nil {
				t.Error(err)
			}
		}
		return errDone
	})
	if !errors.Is(err, errDone) {
		t.Fatal(err)
	}
	if err := etcd.SaveSeenMarks(patient(t), kv, former, "h4", both, at); err == nil {
		t.Error("a controller that does not lead has saved marks")
	}

	words, err := etcd.LogEntries(patient(t), kv, 10)
	removed := etcd.LogEntry{At: at, By: "its Node", What: "annotate node h4 suffrage.io/pinned-"}
	set := etcd.LogEntry{At: at, By: "kubectl on its Node", What: "annotate node h4 suffrage.io/pinned=true", Reason: "rack"}
	if err != nil || len(words) != 2 || words[0] != removed || words[1] != set {
		t.Errorf("the history is %+v (%v)", words, err)
	}
	seen, err := etcd.LoadSeenMarks(patient(t), kv)
	if err != nil || len(seen) != 1 || len(event.MarkChanges("h4", seen["h4"], event.HostMarks{ByCommand: pin})) > 0 {
		t.Errorf("the seen marks are %+v (%v)", seen, err)
	}
}
