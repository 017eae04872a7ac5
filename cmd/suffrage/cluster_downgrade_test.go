package main

import (
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
)

// The next step that downgrade-open names works.
func TestCancelDowngrade(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	o := newOwner(t, c.Members...)
	cl, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for end := time.Now().Add(membertest.Patience); ; time.Sleep(100 * time.Millisecond) {
		_, err := cl.Downgrade(t.Context(), clientv3.DowngradeEnable, "3.6.0")
		if err == nil {
			break
		}
		if time.Now().After(end) { // it wants the members to agree on the cluster's version
			t.Fatal(err)
		}
	}
	status := func() string {
		var out, notes strings.Builder
		run(t.Context(), []string{"status", "--config", o.settings}, &out, &notes)
		return out.String()
	}
	const next = "suffrage cluster cancel-downgrade"
	if said := strings.Join(strings.Fields(status()), " "); !strings.Contains(said, next) {
		t.Errorf("status does not name the command:\n%s", said)
	}
	var out, notes strings.Builder
	if code := run(t.Context(), append(strings.Fields(next)[1:], "--config", o.settings), &out, &notes); code != exitOK || !strings.Contains(out.String(), "no downgrade is open") {
		t.Errorf("exit %d: %s%s", code, out.String(), notes.String())
	}
	if said := status(); strings.Contains(said, "downgrade") {
		t.Errorf("afterwards:\n%s", said)
	}
}
