package main

import (
	"os"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
)

// Nine voters could be written down once. Such settings and policies still open, and the
// fleet is told what to do; nobody can ask for nine any more.
func TestNineVotersStillOpen(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	o := newOwner(t, c.Members[0])
	settings := contentOf(t, o.settings)
	try := func(controller string, args ...string) (string, int) {
		t.Helper()
		if err := os.WriteFile(o.settings, []byte(settings+controller), 0o600); err != nil {
			t.Fatal(err)
		}
		var out, said strings.Builder
		code := run(t.Context(), append(args, "--config", o.settings), &out, &said)
		return strings.Join(strings.Fields(out.String()+said.String()), " "), code
	}
	const warning = "The target is 9 voters, and more than 7 make every write slower"
	if out, code := try("controller: {target: 9, maximum: 10}\n", "status"); code != exitOK || !strings.Contains(out, warning) {
		t.Errorf("settings with 9: exit %d, %s", code, out)
	}
	if out, code := try("controller: {target: 11}\n", "status"); code != exitUsage || !strings.Contains(out, "an odd number of 3 to 7") {
		t.Errorf("settings with 11: exit %d, %s", code, out)
	}
	if out, code := try("", "target", "9"); code == exitOK || !strings.Contains(out, "too-many-voters") {
		t.Errorf("asked for 9: exit %d, %s", code, out)
	}
	kv, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints()})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	if _, err := kv.Put(t.Context(), "/suffrage/policy", `{"target":{"value":9,"by":"anna","at":"2026-01-02T03:04:05Z"}}`); err != nil {
		t.Fatal(err)
	}
	if out, code := try("", "status"); code != exitOK || !strings.Contains(out, warning) {
		t.Errorf("a policy with 9: exit %d, %s", code, out)
	}
}
