package etcd

import (
	"fmt"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
)

// Marking many hosts costs as many round trips as marking one, and the log has each of them.
func TestUpdateMarksInOneTransaction(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Endpoints = membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	kv, err := cfg.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	hosts := []string{"h0"} // named twice
	for i := range MaxMarkUpdates {
		hosts = append(hosts, fmt.Sprintf("h%d", i))
	}
	_, err = UpdateMarks(t.Context(), kv, hosts, func(m membership.Mark) (membership.Mark, error) {
		m.Eligible = &membership.Say{Value: true, By: "anna", At: time.Now()}
		return m, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	marks, err := Marks(t.Context(), kv)
	if err != nil || len(marks) != MaxMarkUpdates || !marks["h7"].IsEligible() {
		t.Errorf("the marks are %v: %v", marks, err)
	}
	if words, err := LogEntries(t.Context(), kv, MaxLogEntries); err != nil || len(words) != MaxMarkUpdates {
		t.Errorf("the log has %d entries: %v", len(words), err)
	}
	if got, err := kv.Get(t.Context(), "any"); err != nil || got.Header.Revision != 2 {
		t.Errorf("want one write to the new cluster: %v, %v", got, err)
	}
}

// The witness mark has its own key. A change of both keys must lose neither.
func TestUpdateMarkWritesBothKeys(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Endpoints = membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	kv, err := cfg.Client()
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	yes := &membership.Say{Value: true, By: "anna", At: time.Now()}
	_, err = UpdateMark(t.Context(), kv, "h1", func(membership.Mark) (membership.Mark, error) {
		return membership.Mark{Pinned: yes, Witness: yes}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	marks, err := Marks(t.Context(), kv)
	if err != nil || !marks["h1"].IsPinned() || !marks["h1"].IsWitness() {
		t.Errorf("want a pinned witness, got %v: %v", marks["h1"], err)
	}
}
