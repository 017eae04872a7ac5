package etcd

import (
	"context"
	"errors"
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/membership"
)

// testFindRemoval follows one removal from the journal into the history, and beyond its end.
func testFindRemoval(t *testing.T, ctx context.Context, kv *clientv3.Client) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	emptied, err := kv.Delete(ctx, operationsPrefix, clientv3.WithPrefix())
	must(err)
	cluster := ID(emptied.Header.ClusterId)
	want := func(when, member, outcome string) {
		t.Helper()
		op, err := FindRemoval(ctx, kv, cluster, member)
		must(err)
		got := "none"
		if op != nil {
			got = op.ID + " " + string(op.Outcome)
		}
		if got != outcome {
			t.Errorf("%s: the removal of %s is %q, want %q", when, member, got, outcome)
		}
	}

	held, release := holding(t, ctx, kv)
	defer release()
	journal, history := NewJournal(held), NewHistory(kv, OwnLease(kv).Right(held.Term()))
	op := membership.Operation{ID: "removal", Out: "h3", OutMember: "aa", Dead: true, ClusterID: cluster}
	want("before", "aa", "none")
	must(journal.Save(ctx, &op))
	want("it is open", "aa", "removal ")
	op.Outcome = membership.Completed
	must(history.Record(ctx, 1, op))
	want("it is recorded, and still in the journal", "aa", "removal completed")
	must(journal.Save(ctx, nil))

	_, err = kv.Put(ctx, journalKey, `{"id": "shared", "out_member": "bb", "cluster_id": "`+cluster+`", "of_a_newer_version": 1}`)
	must(err)
	want("the Lease is in Kubernetes", "bb", "shared ")
	_, err = kv.Delete(ctx, journalKey)
	must(err)

	for i := range MaxOperations {
		must(history.Record(ctx, 1, membership.Operation{ID: fmt.Sprintf("later-%d", i), Outcome: membership.Completed}))
	}
	if _, err := FindOperation(ctx, kv, OwnLease(kv), op.ID); !errors.Is(err, ErrNoOperation) {
		t.Fatalf("the history still has it: %v", err)
	}
	want("the history has dropped it", "aa", "removal completed")
	want("another member", "a", "none")

	if _, err := FindRemoval(ctx, kv, "c0ffee", "aa"); !errors.As(err, new(*OtherClusterError)) {
		t.Errorf("another cluster has confirmed it: %v", err)
	}
}
